//go:build scenarios

package service_test

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestRepeatedOutagesKeepTimersAndMessages(t *testing.T) {
	type slow struct{}

	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		running := make(chan struct{}, 100)

		n := s.start(release("1.0.0",
			node.On("slow", func(_ *node.Turn, c *counter, _ slow) (none, error) {
				running <- struct{}{}

				time.Sleep(20 * time.Second)

				c.N++

				return none{}, nil
			}),
			action("arm", func(t *node.Turn, _ *counter) error { return t.After("t", 0, slow{}) }),
			action("send", func(t *node.Turn, _ *counter) error { return t.Send("c/receiver", slow{}) })))

		expect(t, n, "sender", "send", 0)
		expect(t, n, "timer", "arm", 0)

		for outage := range 3 {
			for range 2 {
				select {
				case <-running:
				case <-time.After(time.Minute):
					t.Fatalf("the timer or the message was given up after %d outages", outage)
				}
			}

			n = s.reboot(n)
		}

		s.Advance(time.Minute)
		expect(t, n, "timer", "get", 1)
		expect(t, n, "receiver", "get", 1)
	})
}

// The older release cannot read the newer one's records, so it would park them.
func TestSharedShardsWaitForTheNewerReleaseInARollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const boxes = 10

		s := newSite(t, true)
		a := s.start(node.Config{Release: "1.0.0", Kinds: []node.Kind{shelfKind()}})
		b := s.start(node.Config{Release: "2.0.0", Kinds: []node.Kind{labeledShelfKind()}})
		tell(t, a, fill{0, boxes})

		request := admin.StartRequest{To: "2.0.0", Stages: []int{50, 100}, StageMS: time.Hour.Milliseconds()}
		if _, err := s.Admin().StartRollout(t.Context(), request); err != nil {
			t.Fatal(err)
		}

		moved := func() int {
			owners, err := s.Admin().Owners(t.Context(), admin.OwnerFilter{})
			if err != nil {
				t.Fatal(err)
			}

			return len(slices.DeleteFunc(owners, func(o admin.Owner) bool { return o.Release != "2.0.0" }))
		}

		s.Advance(time.Minute)
		want := moved()

		s.Kill(b)
		s.Eventually(func() error {
			members, err := s.Admin().Members(t.Context())
			if !slices.ContainsFunc(members, func(m admin.Member) bool { return m.Status == admin.StatusFenced }) {
				return errors.Join(errors.New("no node is fenced"), err)
			}

			return nil
		})
		s.Advance(2 * time.Second)

		if got := moved(); got != want || want == 0 {
			t.Errorf("%d shards wait for release 2.0.0, want %d", got, want)
		}

		s.start(s.configs[b])
		s.wantNoLosses()
	})
}

// A start that receives shards and dies before it has claimed them in the shared store has lost nothing.
func TestOwnerDiesBeforeItReachesTheSharedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		s.Start(node.Config{Voters: 1, DataDir: t.TempDir()})

		cfg := release("1.0.0")
		cfg.Durability = node.DurabilitySync
		first := s.start(cfg)
		eachKey(func(key string) { add(t, first, key, 1) })

		cfg.Name = "heir"
		cfg.DataDir = t.TempDir()
		cfg.Release = "1.0.1"
		heir := s.boot(cfg)

		s.database.Inject(memstore.Faults{Write: store.ErrUnavailable})
		s.Kill(first)
		s.Advance(time.Minute)

		if owners, err := s.Admin().Owners(t.Context(), admin.OwnerFilter{Node: heir.Name().String()}); err != nil || len(owners) != 8 {
			t.Fatalf("the heir owns %d shards, %v; want all 8", len(owners), err)
		}

		s.Kill(heir)
		s.database.Inject(memstore.Faults{})

		heir = s.boot(cfg)
		eachKey(func(key string) { add(t, heir, key, 2) })
		s.wantNoLosses()
	})
}

// The shared store of a node's latest start does not cover what an earlier one held in memory.
func TestLossOfAStartWithoutTheSharedStoreIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		cfg := release("1.0.0")
		cfg.Name, cfg.DataDir = "machine", t.TempDir()
		volatile := s.Start(cfg)
		add(t, volatile, "k", 1)
		s.Kill(volatile)

		cfg.Durability = node.DurabilitySync
		s.boot(cfg)
		s.wantLoss("machine")
	})
}

// A named loss travels with its shard and is stored, until an operator accepts it.
func TestAcceptedLossStaysAccepted(t *testing.T) {
	for _, then := range []string{"move", "crash"} {
		t.Run(then, func(t *testing.T) {
			onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				cfg := release("1.0.0", node.Durable(node.DurabilityOff))
				cfg.Kinds = append(cfg.Kinds, shelfKind())

				replace := func(old *seguetest.Node) *seguetest.Node {
					n := s.start(cfg)
					if err := s.Stop(old); err != nil {
						t.Fatal(err)
					}

					return n
				}

				n := s.start(cfg)
				add(t, n, "k", 1)

				n = s.reboot(n)
				s.wantLoss("c/k")

				heir := s.start(cfg)
				_ = s.Stop(n) // it may report the loss
				n = heir

				acceptLoss(s, 1)
				s.Advance(time.Second)

				if then == "move" {
					n = replace(n)
				} else {
					n = s.reboot(n)
				}

				wantError(t, n, "k", "get", segue.ErrNotFound)
				add(t, n, "k", 1)
			})
		})
	}
}

// After a crash, a timer fires only once its attempt is stored. The answer to that can be lost.
func TestSuspectedTimerOutlastsAStoreOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 200 * time.Millisecond

		s := newSite(t, true)
		n := s.start(release("1.0.0", action("arm", func(t *node.Turn, _ *counter) error { return t.After("t", delay, tick{}) })))
		add(t, n, "k", 1)

		n = s.reboot(n)
		expect(t, n, "k", "arm", 1)
		s.database.Inject(memstore.Faults{Write: store.ErrUnavailable})
		s.Advance(5 * time.Second)
		s.database.Inject(memstore.Faults{})
		s.Advance(10 * time.Second)
		expect(t, n, "k", "get", 2)
	})
}
