//go:build scenarios || postgres

package rollout_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The orchestrator leaves the old pods running for a while after the rollout, and they keep crashing.
func TestRestartsDoNotUndoAFix(t *testing.T) {
	simulateDeployment(t, replicas, func(d *deployment) {
		d.template = good("1.0.1")
		d.awaitPhase(admin.Baking)

		for _, p := range d.of("1.0.1") {
			d.WaitReady(p.Node)
		}

		for _, p := range d.of("1.0.0") {
			d.crash(p)
			d.WaitReady(p.Node)
			d.Advance(5 * time.Second)
		}

		d.Eventually(func() error {
			members, err := d.operator().Members(d.t.Context())
			if err == nil && len(members) > 2*replicas {
				err = errors.New("a member from before the rollout remains")
			}

			return err
		})

		last := d.of("1.0.0")[0]
		d.crash(last)
		d.WaitReady(last.Node)
		d.checkLedger("1.0.0>1.0.1 completed")
		d.finish()

		// Once they have been stopped, the same release is a request for an undo.
		d.deploy(good("1.0.0"))
		d.checkLedger("1.0.0>1.0.1 completed", "1.0.1>1.0.0 completed")
	})
}

func TestRehearsalOutlastsACrash(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		keeper := c.Start(node.Config{Shards: shards})

		cfg := good("1.0.0")
		cfg.Name, cfg.DataDir = "old", t.TempDir()
		cfg.Durability = node.DurabilitySync
		old := c.Start(cfg)

		for i := range counterCount {
			if _, err := node.Ask[meter](t.Context(), old.Node, address(i), "add", none{}); err != nil {
				t.Fatal(err)
			}
		}

		fix := releaseOf("1.0.1", schema.MustDefine[meter]("counter", 1, schema.Validate(func(meter) error {
			time.Sleep(50 * time.Millisecond)

			return nil
		})), add)
		fix.AutoRollout = false
		fix.DataDir, fix.Durability = t.TempDir(), node.DurabilitySync
		c.Start(fix)

		done := make(chan struct{})

		go func() {
			defer close(done)

			r, err := keeper.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "1.0.1"}, func(admin.Rehearsal) {})
			if err != nil || r.Result != admin.RehearsalPassed || r.Rehearsed != counterCount || r.Seconds < 8 {
				t.Errorf("Rehearse() = %+v, %v, want all processes, some of them after the restart", r, err)
			}
		}()

		c.Advance(time.Second)
		c.Kill(old)
		c.Advance(8 * time.Second)
		c.Start(cfg)
		<-done
	})
}

// A deploy may begin while the old nodes are being replaced, and none of their shards is free to move.
func TestRehearsalCoversShardsThatAreDraining(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		cfg := good("1.0.0")
		cfg.Shards = shards
		old := c.Start(cfg)

		for i := range counterCount {
			if _, err := node.Ask[meter](t.Context(), old.Node, address(i), "add", none{}); err != nil {
				t.Fatal(err)
			}
		}

		next := good("1.0.1")
		next.AutoRollout = false
		c.Start(next)

		c.Partition(c.Start(good("1.0.0")))

		if _, err := old.Admin().Drain(t.Context(), old.Name().String()); err != nil {
			t.Fatal(err)
		}

		c.Advance(500 * time.Millisecond)
		time.AfterFunc(100*time.Millisecond, c.Heal)

		r, err := old.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "1.0.1"}, func(admin.Rehearsal) {})
		if err != nil || r.Result != admin.RehearsalPassed || r.Rehearsed != counterCount {
			t.Errorf("Rehearse() = %+v, %v, want all processes", r, err)
		}
	})
}
