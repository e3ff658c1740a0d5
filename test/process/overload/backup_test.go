//go:build e2e && linux

package overload_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Of the orders of a half-full world, the first busyOrders are written throughout, and the next damagedOrders are restored.
const busyOrders, damagedOrders = 1000, 30

var (
	smallOrder   = shape{Bytes: 800, Lines: 5} // about 1 KiB when encoded
	backupPoller = fleet.Poller{Timeout: 5 * time.Minute, Interval: time.Second}
)

// Nodes of 256 MiB are half full. They take a backup, copy it, compare it and restore from it, and a new release takes another.
// They refuse no write meanwhile.
func TestHalfFullNodesBackUpAndRestore(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		nodes      int
		durability string
	}{"one node without a store": {1, "off"}, "three nodes": {3, "async"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			w := emptyWorld(t, c.nodes)
			w.limitMiB, w.flags = 256, []string{"--production", "--auto-rollout=false", "--durability=" + c.durability, "--backup-every=1m"}
			w.form()
			w.fillHalf(c.durability != "off")

			stop := w.keepWriting()
			w.undoDamage(w.awaitBackup())
			w.backUpBeforeRollout()
			stop()

			for _, n := range w.nodes {
				if refused := w.metric(n, "segue_memory_refusals_total"); refused > 0 {
					t.Errorf("%s has refused %v requests for lack of memory", n.Name, refused)
				}
			}

			w.readAll()
		})
	}
}

// fillHalf creates orders until each node has been at half of its memory limit for several steps, since packing relieves it at first.
// A node with a store stays below that, because it passivates processes from there on.
func (w *world) fillHalf(stored bool) {
	const step, steps, most = 1000, 20, 300_000

	halfFull := map[*fleet.Node]int{}

	for below := slices.Clone(w.nodes); len(below) > 0; {
		first := len(w.writes)
		if first >= most {
			w.t.Fatalf("%d orders do not fill half of %s", first, below[0].Name)
		}

		w.writes = append(w.writes, make([]int, step)...)
		w.spread(callers, step, func(i int) bool { return w.mustWrite(first + i) })

		below = slices.DeleteFunc(below, func(n *fleet.Node) bool {
			if w.usedMiB(n) >= w.limitMiB/2 || (stored && w.metric(n, "segue_passivations_total") > 0) {
				halfFull[n]++
			}

			return halfFull[n] == steps
		})
	}
}

func (w *world) usedMiB(n *fleet.Node) int { return int(w.metric(n, "segue_memory_used_bytes")) >> 20 }

// mustWrite changes an order, and fails the test if that is refused.
func (w *world) mustWrite(i int) bool {
	accepted := write(w, i, "fill", smallOrder)
	if !accepted {
		w.t.Errorf("a write to order %d was refused", i)
	}

	return accepted
}

// keepWriting writes to the busy orders up to 500 times a second, until the returned function is called.
func (w *world) keepWriting() (stop func()) {
	const writers, pause = 10, 20 * time.Millisecond

	var group sync.WaitGroup

	ctx, cancel := context.WithCancel(w.t.Context())

	for writer := range writers {
		group.Go(func() {
			for i := writer; clock.Pause(ctx, pause) && w.mustWrite(i%busyOrders); {
				i += writers
			}
		})
	}

	w.t.Cleanup(group.Wait)

	return func() {
		cancel()
		group.Wait()
	}
}

// awaitBackup waits until a backup has all orders and all its copies.
func (w *world) awaitBackup() (ref admin.BackupRef) {
	fleettest.Until(w.t, backupPoller, "a backup has all orders", func() error {
		kept, err := w.nodes[0].Admin.Backups(w.t.Context())
		if err != nil {
			return err
		}

		if kept.Status != nil && kept.Status.Failure != "" {
			w.t.Errorf("a backup has failed: %s", kept.Status.Failure)
		}

		i := slices.IndexFunc(kept.Backups, func(b admin.KeptBackup) bool {
			return w.isComplete(&b) && len(b.Nodes) == min(len(w.nodes), 2)
		})
		if i < 0 {
			return fmt.Errorf("the backups are %+v", kept.Backups)
		}

		ref.Backup = kept.Backups[i].ID
		w.t.Logf("the backup has %d orders in %d MiB", len(w.writes), kept.Backups[i].Bytes>>20)

		return nil
	})

	for _, n := range w.nodes {
		w.t.Logf("%s uses %d MiB", n.Name, w.usedMiB(n))
	}

	return ref
}

// undoDamage empties some orders, finds them by a comparison with a backup, and restores them.
func (w *world) undoDamage(ref admin.BackupRef) {
	var damaged []string

	for i := busyOrders; i < busyOrders+damagedOrders; i++ {
		_, err := post(w, "order", i, "fill", fmt.Sprint("damage", i), shape{})
		fleettest.Must(w.t, err)

		damaged = append(damaged, fmt.Sprint("order/", i))
	}

	operator := w.nodes[0].Admin

	diff, err := operator.DiffBackup(w.t.Context(), admin.DiffRequest{BackupRef: ref}, nil)
	fleettest.Must(w.t, err)

	diff.Processes = slices.DeleteFunc(diff.Processes, func(p admin.ProcessDiff) bool { return !slices.Contains(damaged, p.Process) })
	if len(diff.Processes) != damagedOrders || diff.Unknown > 0 || diff.Changed+diff.Unchanged != uint64(len(w.writes)) {
		w.t.Errorf("the comparison found %d damaged orders, of %d changed, %d unchanged and %d unknown ones",
			len(diff.Processes), diff.Changed, diff.Unchanged, diff.Unknown)
	}

	restored, err := operator.RestoreKept(w.t.Context(), admin.KeptRestoreRequest{BackupRef: ref, Keys: damaged}, nil)
	fleettest.Must(w.t, err)

	if p := restored.Partial; p == nil || !slices.Equal(p.Replaced.Processes, damaged) || p.Undo == "" {
		w.t.Errorf("the restore reports %+v, want a backup to undo it and the replacement of %v", p, damaged)
	}

	diff, err = operator.DiffBackup(w.t.Context(), admin.DiffRequest{BackupRef: ref, Keys: damaged}, nil)
	fleettest.Must(w.t, err)

	if diff.Unchanged != damagedOrders {
		w.t.Errorf("after the restore, the comparison is %+v", diff)
	}
}

// backUpBeforeRollout starts a rollout that holds after one shard, and requires its backup.
func (w *world) backUpBeforeRollout() {
	for i := range w.nodes {
		n := w.fleet.NewNode(fmt.Sprint("new", i))
		w.start(n, checkingRelease, "--rollout-gates=errors") // a comparison of all answers would take minutes
		fleettest.Eventually(w.t, n.Name+" is ready", func() error { return n.Probe(w.t.Context(), "/readyz") })
	}

	var ro admin.Rollout

	ask := admin.StartRequest{To: checkingRelease, RequestID: "a", Canary: []string{"order/0"}}

	fleettest.Until(w.t, backupPoller, "the rollout starts", func() (err error) {
		ro, err = w.nodes[0].Admin.StartRollout(w.t.Context(), ask)

		return err
	})

	kept, err := w.nodes[0].Admin.Backups(w.t.Context())
	fleettest.Must(w.t, err)

	if !slices.ContainsFunc(kept.Backups, func(b admin.KeptBackup) bool { return b.Rollout == ro.Revision && w.isComplete(&b) }) {
		w.t.Errorf("the backups are %+v, and the rollout's warnings %q", kept.Backups, ro.Warnings)
	}
}

func (w *world) isComplete(b *admin.KeptBackup) bool {
	return b.Processes == uint64(len(w.writes)) && b.Unread == 0
}
