//go:build scenarios

package service_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestEmbeddedStoreSurvivesAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := testcluster.Volatile(seguetest.New(t)), release("1.0.0", node.Durable(node.DurabilitySync))
		cfg.Name, cfg.DataDir = "a", t.TempDir()

		n := c.Start(cfg)
		add(t, n, "k", 1)
		c.Kill(n)
		add(t, c.Start(cfg), "k", 2)
	})
}

func TestPowerLossKeepsStateTimersAndRequestIDs(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		n := s.start(release("1.0.0", action("arm", func(t *node.Turn, _ *counter) error { return t.After("x", time.Minute, tick{}) })))

		const ids = 1500 // more than the table holds

		for i := range ids {
			if _, err := addOnce(t, n, fmt.Sprint(i), "busy"); err != nil {
				t.Fatal(err)
			}
		}

		expect(t, n, "timer", "arm", 0)
		add(t, n, "ended", 1)
		expect(t, n, "ended", "end", 1)
		s.Advance(40 * time.Second)

		n = s.reboot(s.reboot(n))

		if got, err := addOnce(t, n, fmt.Sprint(ids-10), "busy"); got != ids-9 || err != nil {
			t.Errorf("a retry returned %d, %v; want the stored reply %d", got, err, ids-9)
		}

		addOnce(t, n, "0", "busy") // only its ID is remembered
		expect(t, n, "busy", "get", ids)
		wantError(t, n, "ended", "get", segue.ErrNotFound)

		expect(t, n, "timer", "get", 0)
		s.Advance(20 * time.Second) // the time before the crash counts
		expect(t, s.reboot(n), "timer", "get", 1)
		s.wantNoLosses()
	})
}

func TestShardsOfADeadNode(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		a := s.start(release("1.0.0"))
		eachKey(func(key string) { add(t, a, key, 1) })

		b := s.start(release("2.0.0"))
		s.Rollout("2.0.0")
		eachKey(func(key string) { add(t, a, key, 2) })
		s.Kill(b)
		s.Advance(2 * time.Minute)

		if s.database == nil { // they wait for the disk, also after the fence
			s.disk(b).Crash()
			wantError(t, a, "k0", "get", segue.ErrDeadline)
			s.boot(s.configs[b])
		}

		eachKey(func(key string) { add(t, a, key, 3) })
		s.wantNoLosses()
	})
}

func TestAsyncBoundAndReport(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := release("1.0.0")
		cfg.Durability = node.DurabilityAsync

		n := s.start(cfg)
		add(t, n, "k", 1)

		if err := s.Stop(n); err != nil {
			t.Fatal(err)
		}

		n = s.boot(s.configs[n])
		add(t, n, "k", 2)
		s.wantNoLosses()
		s.Advance(node.DefaultAsyncBound)

		began := time.Now()
		add(t, n, "k", 3)
		if time.Since(began) >= syncTime {
			t.Error("an async write waited for the store")
		}

		n = s.reboot(n)
		expect(t, n, "k", "get", 2)
		s.wantLoss("async writes of the last 1s")

		add(t, n, "k", 3)
		s.disk(n).Inject(memstore.Faults{Write: errUnreachable})

		for began = time.Now(); ask(t, n, "k", "end") == nil; s.Advance(50 * time.Millisecond) {
			if time.Since(began) > node.DefaultAsyncBound {
				t.Fatal("a write was acknowledged although the store lags by more than the bound")
			}
		}

		s.disk(n).Inject(memstore.Faults{})
	})
}

func TestVolatileKindBesideADurableOne(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := release("1.0.0", node.Durable(node.DurabilityOff))
		cfg.Kinds = append(cfg.Kinds, shelfKind())

		n := s.start(cfg)
		add(t, n, "k", 1)
		add(t, n, "ended", 1)
		expect(t, n, "ended", "end", 1)

		n = s.reboot(n)
		wantError(t, n, "k", "get", segue.ErrProcessLost)
		s.wantLoss("c/k")
		add(t, n, "ended", 1)
	})
}

func TestCheckpointBesideTheStore(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		cfg := release("1.0.0")
		cfg.Durability, cfg.Checkpoint = node.DurabilityOff, true

		n := s.start(cfg)
		eachKey(func(key string) { add(t, n, key, 1) })

		if err := s.Stop(n); err != nil {
			t.Fatal(err)
		}

		cfg = s.configs[n]
		cfg.Durability = node.DurabilitySync
		n = s.boot(cfg)
		eachKey(func(key string) { expect(t, n, key, "get", 1) })

		n = s.reboot(n)
		eachKey(func(key string) { add(t, n, key, 2) })
		s.wantNoLosses()
	})
}

func TestPanicRollsBackToTheStore(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		n := s.start(release("1.0.0", action("spoil", func(_ *node.Turn, c *counter) error { c.N = -1; panic("spoiled") })))
		add(t, n, "k", 1)
		wantError(t, n, "k", "spoil", segue.ErrPanicRecovered)
		add(t, n, "k", 2)
	})
}

func TestEnablingDurabilityByRollout(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		old := release("1.0.0")
		old.DataDir = t.TempDir()

		a := s.Start(old)
		eachKey(func(key string) { add(t, a, key, 1) })

		b := s.start(release("2.0.0"))
		s.Rollout("2.0.0")
		eachKey(func(key string) { add(t, a, key, 2) })
		s.Undo() // to the release that the cluster came from
		eachKey(func(key string) { add(t, a, key, 3) })

		if !strings.Contains(b.Logs(), "weaker durability") {
			t.Error("the undo gave durability up without a warning")
		}

		s.Rollout("2.0.0")
		eachKey(func(key string) { expect(t, a, key, "get", 3) })
		s.Kill(b)
		s.disk(b).Crash()
		s.Advance(time.Minute)
		s.boot(s.configs[b])
		eachKey(func(key string) { add(t, a, key, 4) })
		s.wantNoLosses()
	})
}

func TestNodeWithoutDurabilityGetsNoState(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		a := s.start(release("1.0.0"))
		eachKey(func(key string) { add(t, a, key, 1) })

		forgetful := s.Launch(release("1.0.0"))
		wantUnready(s, forgetful, "explicit --durability off")
		wantStatus(s, "not durable")
		s.Kill(forgetful)
		eachKey(func(key string) { add(t, a, key, 2) })
	})
}

func TestRestartWithoutTheStoreIsRefused(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		n := s.start(release("1.0.0"))
		add(t, n, "k", 1)
		s.crash()

		cfg := s.configs[n]
		cfg.Durability, cfg.Store = "", nil
		forgetful := s.Launch(cfg)
		s.Advance(10 * time.Second)

		if err := s.Stop(forgetful); err == nil || !strings.Contains(err.Error(), "former durability settings") {
			t.Errorf("the node ended with %v", err)
		}

		add(t, s.boot(s.configs[n]), "k", 2)

		s.crash()

		cfg = s.configs[n]
		cfg.App = "test"
		cfg.CookieFile = cookieFile(t)
		cfg.Bind = "127.0.0.1:0"
		cfg.DataDir, cfg.Store = t.TempDir(), s.disk(n).Open()

		if _, err := node.New(cfg); err == nil || !strings.Contains(err.Error(), "belongs to another node") {
			t.Errorf("a new node on the store: %v", err)
		}
	})
}

func TestDurabilitySettings(t *testing.T) {
	for want, change := range map[string]func(*node.Config){
		"is not one of off, async, sync": func(c *node.Config) { c.Durability = "fsync" },
		"needs a data-dir":               func(c *node.Config) { c.Durability = node.DurabilityAsync },
		"no kind is durable":             func(c *node.Config) { c.Store = memstore.New(memstore.Config{}).Open() },
		"async-bound":                    func(c *node.Config) { c.AsyncBound = -1 },
		"kind x: durability": func(c *node.Config) {
			c.Kinds = append(c.Kinds, node.NewKind(schema.MustDefine[counter]("x", 1), node.Durable("yes")))
		},
	} {
		cfg := release("1.0.0")
		cfg.Volatile = true
		change(&cfg)
		if !strings.Contains(fmt.Sprint(cfg.Validate()), want) {
			t.Errorf("Validate() = %v, want %q", cfg.Validate(), want)
		}
	}
}
