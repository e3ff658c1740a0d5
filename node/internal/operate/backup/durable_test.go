package backup_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

func slowDatabase() *memstore.Disk {
	return memstore.New(memstore.Config{Shared: true, SyncTime: time.Millisecond})
}

func TestRestoreIsDurableWhenItReturns(t *testing.T) {
	for _, level := range []node.Durability{node.DurabilitySync, node.DurabilityAsync} {
		t.Run(string(level), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := testcluster.Volatile(seguetest.New(t))
				old := c.Start(v1())
				populate(t, old)

				large := call(t, old, "account/large", fill{Items: 300})
				file, _ := backUp(t, old)
				c.Stop(old)

				disk := memstore.New(memstore.Config{SyncTime: time.Millisecond})
				c, cfg := testcluster.Volatile(seguetest.New(t)), v2()
				cfg.Name = "machine"
				cfg.DataDir = t.TempDir()
				cfg.Durability = level
				cfg.AsyncBound = time.Minute
				cfg.Store = disk.Open()
				n := c.Start(cfg)

				mustRestore(t, n, file)
				disk.Crash()
				c.Kill(n)

				cfg.Store = disk.Open()
				n = c.Start(cfg)

				if got := call(t, n, "account/large", get{}); got != large {
					t.Errorf("large = %+v, want %+v", got, large)
				}

				checkPopulation(t, c, n, false)
			})
		})
	}
}

// A process that arrives poisoned has no better copy, so the node must not keep looking for one.
func TestStoredPoisonedProcessStaysPoisoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(v1())
		populate(t, old)

		file, _ := backUp(t, old)
		c.Stop(old)

		database := slowDatabase()
		c, cfg := testcluster.Volatile(seguetest.New(t)), v1()
		cfg.Durability = node.DurabilitySync
		cfg.Store = database.Open()
		cfg.Logger = nil
		first := c.Start(cfg)
		mustRestore(t, first, file)
		c.Stop(first)

		cfg.Store = database.Open()
		second := c.Start(cfg)

		_, err := node.Call[view](t.Context(), second.Node, "account/poisoned", get{})
		wantError(t, err, segue.ErrPoisoned, "crash")
	})
}

func TestPassivatedProcessesAreSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := testcluster.Volatile(seguetest.New(t)), v1()
		cfg.Durability = node.DurabilitySync
		cfg.Store = slowDatabase().Open()
		cfg.PassivateAfter = time.Second
		old := c.Start(cfg)

		for i := range 20 {
			call(t, old, account(i), deposit{int64(i)})
			call(t, old, account(i), later{Seconds: 600})
		}

		c.Advance(5 * time.Minute)

		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+old.Addrs().Ops+"/metrics", nil)

		resp, err := old.HTTPClient().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()

		if metrics, _ := io.ReadAll(resp.Body); !strings.Contains(string(metrics), "\nsegue_passivations_total 20\n") {
			t.Fatalf("not all processes have left memory:\n%s", metrics)
		}

		file, _ := backUp(t, old)
		c.Stop(old)

		c = testcluster.Volatile(seguetest.New(t))
		n := c.Start(v2())
		mustRestore(t, n, file)
		c.Advance(5*time.Minute + 10*time.Second)

		for i := range 20 {
			wantCents(t, n, account(i), int64(i)+1)
		}
	})
}
