//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// tightRoom is more free space above the floor than any backup of the simulation needs.
const tightRoom = 1 << 20

// noRoom is part of the failure of a backup on a full disk.
const noRoom = "has no room"

// A blow is a fault that is aimed at a machine. It puts its end on the agenda, except that disks stay full until [world.relent].
type blow struct {
	name   string
	strike func(w *world, victim *machine)
}

func blows() []blow {
	kill := blow{"kill", func(w *world, m *machine) { w.crash(downtime(w.rand), m) }}

	return []blow{
		kill, kill, kill,
		{"power loss", func(w *world, _ *machine) { w.powerLoss(w.rand) }},
		{"stop", (*world).interrupt},
		{"partition", func(w *world, m *machine) {
			w.isolate(pick(w.rand, 2*time.Second, 7*time.Second, fenceAfter+4*time.Second), m)
		}},
		{"full disk", func(w *world, m *machine) { w.fillVolumes(m) }},
		{"full disks", func(w *world, _ *machine) { w.fillVolumes(w.machines...) }},
		{"full disk and kill", func(w *world, m *machine) {
			w.fillVolumes(m)
			w.after(upTo(w.rand, 2*time.Second), func() { kill.strike(w, m) })
		}},
	}
}

// interrupt sends SIGTERM to a node, which its supervisor then restarts. It kills a node that has no peer to take its shards.
func (w *world) interrupt(m *machine) {
	stays := func(peer *machine) bool { return peer != m && peer.run != nil && !peer.run.stopping }

	if m.run == nil || !slices.ContainsFunc(w.machines, stays) {
		w.crash(downtime(w.rand), m)

		return
	}

	w.notef("restart %s", m)
	m.run.stopping = true
	m.run.Terminate()
	w.after(drainTimeout/2, func() {})
}

// fillVolumes leaves no room for another backup, or so little that the nodes give up those that they have.
func (w *world) fillVolumes(victims ...*machine) {
	left := pick[int64](w.rand, backupFloor+100, backupFloor+100, backupFloor*3/4)
	w.notef("the volumes of %v have %d bytes left", victims, left)

	for _, m := range victims {
		m.filled.Store(volumeBytes - left)
	}
}

// A trap fires when a node's directory of backups shows that the node is at a certain point.
type trap struct {
	ready  func(partial []string, added []*sighting) bool
	strike func(*machine)
}

func isCopy(path string) bool { return strings.HasSuffix(path, ".copy.partial") }

func whileWriting(partial []string, _ []*sighting) bool {
	return slices.ContainsFunc(partial, func(path string) bool { return !isCopy(path) })
}

func whileCopying(partial []string, _ []*sighting) bool { return slices.ContainsFunc(partial, isCopy) }

// onceWritten holds when a backup is complete, but has neither been recorded nor copied.
func onceWritten(reason admin.BackupReason) func([]string, []*sighting) bool {
	return func(_ []string, added []*sighting) bool {
		return slices.ContainsFunc(added, func(b *sighting) bool { return b.Occasion.Reason == string(reason) })
	}
}

// spring fires the trap if it is ready, and holds up the node's file operation until the world has reacted.
func (w *world) spring(m *machine, partial []string, added []*sighting) {
	if t := w.shelves.trap.Load(); t != nil && t.ready(partial, added) && w.shelves.trap.CompareAndSwap(t, nil) {
		w.triggered <- func() { t.strike(m) }

		time.Sleep(time.Millisecond) // simulated time, which passes only once the world waits again
	}
}

// An ambush is a blow that is due during an operation.
type ambush struct {
	blow

	struck bool
	outage bool      // the blow has taken a node away
	calm   time.Time // from then on, no fault but a full disk is active
}

// arm lets the blow strike some time after a node has reached a point. It mostly hits that node.
func (w *world) arm(a *ambush, ready func([]string, []*sighting) bool, delay time.Duration) {
	w.triggered = make(chan func(), 1)
	w.shelves.trap.Store(&trap{ready: ready, strike: func(m *machine) {
		if chance(w.rand, 35) {
			m = pick(w.rand, w.machines...)
		}

		w.after(delay, func() { w.strikeWith(a, m) })
	}})
}

// armRestore lets the blow strike within a span after the backup before a restore, or while the restore has staged processes.
func (w *world) armRestore(a *ambush, span time.Duration) {
	if chance(w.rand, 40) {
		w.arm(a, onceWritten(admin.BeforeRestore), upTo(w.rand, span))

		return
	}

	w.triggered = make(chan func(), 1)
	w.shelves.trap.Store(&trap{ready: onceWritten(admin.BeforeRestore), strike: func(coordinator *machine) {
		victim := pick(w.rand, coordinator, coordinator, pick(w.rand, w.machines...))
		strike := sync.OnceFunc(func() { w.strikeWith(a, victim) })

		w.shelves.onReplace.Store(&strike)
		w.after(2*span, strike) // a passive process has no hook to run
	}})
}

// replacementHook tells the world when a vault is deactivated, as it is when a restore stages it.
func (w *world) replacementHook() node.KindOption {
	return node.OnActivate(func(context.Context, string, *plainAccount) (func(node.Reason), error) {
		return func(node.Reason) {
			if strike := w.shelves.onReplace.Swap(nil); strike != nil {
				w.triggered <- *strike
			}
		}, nil
	})
}

func (w *world) strikeWith(a *ambush, m *machine) {
	w.step.disturbed = true
	a.struck, a.calm = true, time.Now()
	a.strike(w, m)

	if n := len(w.agenda); n > 0 {
		a.outage, a.calm = true, w.agenda[n-1].at
	}
}

// relent ends an ambush. One that has not struck means that the step no longer tests what it should.
func (w *world) relent(a *ambush) {
	w.awaitHealed()
	w.shelves.onReplace.Store(nil)

	if !a.struck {
		w.fatalf("no fault", "no node has reached the point for the %s", a.name)
	}

	for _, m := range w.machines {
		m.filled.Store(0)
	}
}

// promptly requires that an operation ends soon after the blow's faults, however full the disks still are.
func (w *world) promptly(a *ambush, what string, operation func()) {
	began := time.Now()

	operation()

	limit := 15 * time.Second
	if a.calm.After(began) {
		began = a.calm
	}

	if a.outage {
		limit += fenceAfter + drainTimeout + 15*time.Second // a failed backup is repeated after that
	}

	if took := time.Since(began); took > limit {
		w.violatef("held up", "%s took %v after the last fault", what, took)
	}
}

// skipBackupWithoutRoom is the operator's reaction to a rollout or restore that waits because disks are full.
func (w *world) skipBackupWithoutRoom(ctx context.Context, c *admin.Client, status *admin.Status, refusal error) {
	waits := refusal != nil && strings.Contains(refusal.Error(), "segue backups skip")
	why := fmt.Sprint(refusal)

	if !waits && status.Backups != nil && status.Backups.Failure != "" { // the nodes of an automatic rollout report to nobody
		next := segue.Revision(1)
		if list, _ := c.Rollouts(ctx); len(list) > 0 {
			next += list[0].Revision
		}

		waits, why = strings.HasPrefix(status.Backups.Failure, fmt.Sprintf("before rollout %d: ", next)), status.Backups.Failure
	}

	if waits && strings.Contains(why, noRoom) {
		w.shelves.skipped.Store(new(time.Now()))

		_, err := c.SkipBackup(ctx)
		w.notef("skip the backup: %v", err)
	}
}
