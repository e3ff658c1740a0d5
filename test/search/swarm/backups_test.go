//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// backupSettings are those of the cluster's own backups, which are off if Keep is 0.
type backupSettings struct {
	Keep   int
	Every  time.Duration
	Vaults bool // a kind that only restores use
}

// A backupPhase is the work during which a blow strikes.
type backupPhase string

const (
	inRolloutBackup   backupPhase = "backup before a rollout"
	inScheduledBackup backupPhase = "scheduled backup"
	inHandOver        backupPhase = "hand-over of backups"
	inDiff            backupPhase = "diff of a backup"
	inRestoreBackup   backupPhase = "backup before a restore"
	inRestore         backupPhase = "restore of a kept backup"
	inUndo            backupPhase = "undo of a restore"
)

// withBackups turns on the cluster's own backups in half of the seeds, if the defaults have not. Most of that half get a further step
// with a blow. As the last step, it leaves the others of known seeds as they are.
func withBackups(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<46))
	if !chance(r, 50) {
		return p
	}

	if !p.Defaults {
		p.Backups = backupSettings{Keep: pick(r, 1, 2, node.DefaultBackupKeep), Every: pick(r, 0, 0, time.Minute)}
	}

	if slices.ContainsFunc(p.steps, func(s step) bool { return s.final() || s.name == "automatic deploy" }) {
		return p
	}

	phase := pick(r, inRolloutBackup, inRolloutBackup, inScheduledBackup, inHandOver, inHandOver, inDiff, inRestoreBackup, inRestore, inRestore, inUndo)
	if p.Defaults && phase == inScheduledBackup { // they have no schedule
		phase = inRolloutBackup
	}

	a := &ambush{blow: pick(r, blows()...)}
	s := step{name: fmt.Sprint("backups: ", phase, " + ", a.name)}

	switch phase {
	case inRolloutBackup:
		s.run = func(w *world) { w.disturbRolloutBackup(a) }
	case inScheduledBackup:
		p.Backups.Every = time.Minute
		s.run = func(w *world) { w.disturbScheduledBackup(a) }
	case inHandOver:
		s.run = func(w *world) { w.disturbHandOver(a) }
	case inDiff, inRestoreBackup, inRestore, inUndo:
		p.Backups.Vaults = true
		s.run = func(w *world) { w.repairDamage(a, phase) }
	}

	p.steps = append(p.steps, s)

	return p
}

func (w *world) keepBackups(m *machine, r *run, cfg *node.Config) {
	if w.Backups.Vaults {
		cfg.Kinds = append(cfg.Kinds, accountKind[plainAccount](w, vaultKind, r, w.Patches, w.mirrorOption(), w.replacementHook()))
	}

	if w.Backups.Keep > 0 && m.enabled { // otherwise it belongs to a second cluster
		w.networkHost(m).Space = w.measureVolume(m, r)
	}
}

// deployNext replaces the release by a rollout without a bake, and calls before once the new nodes are ready.
func (w *world) deployNext(a *ambush, before func()) (ro admin.Rollout) {
	old, to := w.machines, w.nextRelease()
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)
	before()

	// The gate "answers" would hide a delay, since it waits for traffic.
	request := admin.StartRequest{To: to.String(), Stages: []int{50, 100}, MaxQuarantined: new(100), RequestID: fmt.Sprint("backed-up-", to)}

	w.promptly(a, "the start of the rollout", func() {
		ro = w.command(fmt.Sprint("roll out ", to), func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return w.unlessNeedless(c.StartRollout(ctx, request))
		})
	})
	w.await("a node to reach the point for the blow", func() error { return unless(w.shelves.trap.Load() == nil, "none has") })

	if ro.Revision != needless {
		ro = w.awaitPhase(ro.Revision, admin.Completed)
	}

	w.adopt(ro.Phase != admin.RolledBack, to, old, added)

	return ro
}

// disturbRolloutBackup strikes just before the backup of a rollout, while it is written or copied, or between the two.
func (w *world) disturbRolloutBackup(a *ambush) {
	w.deployNext(a, func() {
		switch w.rand.IntN(5) {
		case 0:
			w.strikeWith(a, w.machines[len(w.machines)-1])
		case 1:
			w.arm(a, onceWritten(admin.BeforeRollout), 0)
		case 2:
			w.arm(a, whileCopying, 0)
		default:
			w.arm(a, whileWriting, 0)
		}
	})
	w.relent(a)
}

// disturbScheduledBackup requires that the schedule resumes after a blow.
func (w *world) disturbScheduledBackup(a *ambush) {
	scheduledSince := func(since time.Time) []*sighting {
		return w.shelves.matching(func(b *sighting) bool {
			return b.Occasion.Reason == string(admin.Scheduled) && b.Started.After(since)
		})
	}

	if all := w.shelves.matching(func(b *sighting) bool { return b.Scope.All() }); len(all) > 0 {
		w.restClients(max(time.Until(all[len(all)-1].Started.Add(w.Backups.Every-time.Second)), 2*time.Second))
	}

	w.arm(a, pick(w.rand, whileWriting, whileWriting, onceWritten(admin.Scheduled)), 0)
	w.await("a scheduled backup", func() error { return unless(a.struck, "none has begun") })

	struck := time.Now()

	w.sleep(3 * time.Second)
	w.relent(a)
	w.settle()

	resume := w.pauseClients()
	defer resume()

	w.await("the schedule to resume", func() error { return unless(len(scheduledSince(struck)) > 0, "no backup has followed") })
}

// disturbHandOver replaces all machines by others of the same release, and strikes while a backup is copied to one of them.
func (w *world) disturbHandOver(a *ambush) {
	if len(w.shelves.matching(func(*sighting) bool { return true })) == 0 {
		w.deployNext(a, func() {})
	}

	old := w.machines
	w.arm(a, whileCopying, pick(w.rand, 0, 0, upTo(w.rand, time.Second)))
	w.awaitReady(w.provision(w.Nodes, w.release)...)

	batch := pick(w.rand, 1, len(old))
	for group := range slices.Chunk(old, batch) {
		w.promptly(a, fmt.Sprint("the stop of ", group), func() { w.retire(group...) })
	}

	w.relent(a)
}
