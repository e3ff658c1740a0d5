//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
)

const (
	backupCopies = 2                // in each release
	pinTime      = 11 * time.Minute // a backup does not expire for this long after an operator has used it
)

// auditBackups compares the cluster's own backups with what the disks have held and with what the clients were told.
func (w *world) auditBackups() {
	if w.Backups.Keep == 0 {
		return
	}

	var (
		list    admin.KeptBackups
		history []admin.Rollout
		asked   time.Time
	)

	w.await("the backups to be copied and to expire", func() error {
		err := w.ask(func(ctx context.Context, c *admin.Client, _ admin.Status) (err error) {
			asked = time.Now()

			history, err = c.Rollouts(ctx)
			if err == nil {
				list, err = c.Backups(ctx)
			}

			return err
		})
		if err != nil {
			return err
		}

		return errors.Join(w.shelved(list.Backups), w.bounded(list.Backups, history))
	})

	for i := range history {
		w.auditRolloutBackup(&history[i])
	}

	for _, b := range w.shelves.matching(func(b *sighting) bool { return b.seen.Before(asked) }) {
		if !b.audited {
			b.audited = true
			w.auditContent(b, history)
		}

		if !slices.ContainsFunc(list.Backups, func(listed admin.KeptBackup) bool { return listed.ID == b.ID }) {
			w.explainAbsence(b)
		}
	}

	w.shelves.reset(w.machines)
	w.oracle.judge()
	w.sleep(time.Millisecond)
}

// shelved returns an error unless the list agrees with the disks, each backup has its copies, and no partial file is left.
func (w *world) shelved(list []admin.KeptBackup) error {
	holders := map[string][]*machine{}

	for _, m := range w.machines {
		complete, partial := w.filesOf(m)
		if len(partial) > 0 {
			return fmt.Errorf("%s has the partial files %q", m, partial)
		}

		for _, path := range complete {
			holders[backupID(path)] = append(holders[backupID(path)], m)
		}
	}

	for i := range list {
		b := &list[i]
		if len(b.Nodes) != len(holders[b.ID]) || (len(b.Nodes) < min(backupCopies, len(w.machines)) && !w.pinned(b.ID)) {
			return fmt.Errorf("backup %s is listed on %q, and is on the disks of %v", b.ID, b.Nodes, holders[b.ID])
		}

		delete(holders, b.ID)
	}

	return unless(len(holders) == 0, "the backups %v are not listed", holders)
}

// pinned reports whether a backup may have outlasted its expiry on the node that served it to an operator.
func (w *world) pinned(id string) bool {
	return len(w.shelves.matching(func(b *sighting) bool { return b.ID == id && time.Since(b.readAt) < pinTime && w.displaced(b) })) > 0
}

// bounded returns an error if a series has more backups than it keeps. The list has the newest first.
func (w *world) bounded(list []admin.KeptBackup, history []admin.Rollout) error {
	type series struct {
		reason             admin.BackupReason
		failed, incomplete bool
	}

	counts := map[series]int{}

	for i := range list {
		b := &list[i]
		s := series{reason: b.Reason, incomplete: b.Incomplete}
		s.failed = slices.ContainsFunc(history, func(ro admin.Rollout) bool {
			return ro.Revision == b.Rollout && ro.Phase.Ended() && ro.Phase != admin.Completed
		})

		counts[s]++
		if counts[s] > w.keeps(b.Reason) && !w.pinned(b.ID) {
			return fmt.Errorf("backup %s is number %d of %+v", b.ID, counts[s], s)
		}
	}

	return nil
}

// auditRolloutBackup requires a backup of each rollout that could move a shard. After a fault, a reported failure will do.
func (w *world) auditRolloutBackup(ro *admin.Rollout) {
	refused := ro.Phase == admin.RolledBack && ro.Ledger.Shards == 0 // as after a failed check, which precedes the backup
	if !w.shelves.firstAudit(ro.Started) || ro.Undoes != 0 || refused {
		return
	}

	failures := w.shelves.reported(fmt.Sprintf("before rollout %d: ", ro.Revision))
	onlyFull := !slices.ContainsFunc(failures, func(failure string) bool { return !strings.Contains(failure, noRoom) })

	switch {
	case len(w.shelves.matching(func(b *sighting) bool { return b.precedes(ro) })) > 0:
	case len(failures) == 0:
		w.violatef("no backup", "rollout %d to %s has no backup, and no status has reported that", ro.Revision, ro.To)
	case w.shelves.skippedSince(ro.Started), w.step.unserved: // no backup may delay the end of an outage
	case (!w.step.disturbed && !w.Strict) || onlyFull:
		w.violatef("no backup", "rollout %d to %s went ahead without a backup, although no node was down: %q", ro.Revision, ro.To, failures)
	}
}

func (b *sighting) precedes(ro *admin.Rollout) bool {
	return b.Occasion.Rollout == ro.Revision && b.Occasion.To == ro.To
}

// auditContent requires that a backup has each write that was acknowledged before it began, and none that followed the start of
// its rollout.
func (w *world) auditContent(b *sighting, history []admin.Rollout) {
	var margin time.Duration
	if w.Alarms { // the cluster's time may follow a skewed clock a little
		margin = time.Second
	}

	end := b.seen
	if i := slices.IndexFunc(history, func(ro admin.Rollout) bool { return b.precedes(&ro) }); i >= 0 {
		end = history[i].Started.Add(margin)

		if b.Started.After(end) {
			w.violatef("late backup", "backup %s began at %s, after its rollout", b.ID, w.journal.clock(b.Started))
		}
	}

	o := w.oracle

	o.mu.Lock()
	defer o.mu.Unlock()

	for _, address := range slices.Sorted(maps.Keys(o.known)) {
		a, saved := b.accounts[address]

		switch {
		case saved && a == nil:
			if !w.step.disturbed && !w.Strict {
				w.violatef("incomplete backup", "backup %s has no state of %s, although there was no fault", b.ID, address)
			}

			continue
		case !saved && (!b.Scope.All() || b.Started.Before(w.shelves.populated)):
			continue
		case !saved:
			a = &plainAccount{}
		}

		for id, at := range o.known[address] {
			if a.Entries[id].Count == 0 && at.Before(b.Started.Add(-margin)) {
				o.suspect("incomplete backup", at, fmt.Sprintf("backup %s lacks %s of %s, acknowledged at %s", b.ID, id, address, o.journal.clock(at)), address)
			}
		}

		total := 0

		for id, e := range a.Entries {
			total += e.Count

			if at := o.posted[strings.TrimSuffix(id, echoSuffix)]; at.After(end) {
				w.violatef("late backup", "backup %s has %s of %s, submitted at %s", b.ID, id, address, o.journal.clock(at))
			}
		}

		if total != a.Size {
			w.violatef("torn state", "backup %s has %d of the %d entries of %s", b.ID, total, a.Size, address)
		}
	}
}

// displaced reports whether enough newer backups have the same reason for one to expire. The caller holds the lock of the shelves.
func (w *world) displaced(b *sighting) bool {
	newer := 0

	for _, other := range w.shelves.backups {
		if other != b && other.Occasion.Reason == b.Occasion.Reason && other.Lossy() == b.Lossy() && !other.Started.Before(b.Started) {
			newer++
		}
	}

	return newer >= w.keeps(admin.BackupReason(b.Occasion.Reason))
}

// keeps returns the length of a series. The backup before a fix always leaves the one before the bad release.
func (w *world) keeps(reason admin.BackupReason) int {
	if reason == admin.BeforeRollout {
		return max(w.Backups.Keep, 2)
	}

	return w.Backups.Keep
}

// explainAbsence requires a cause for the disappearance of a backup: its expiry, or a full or destroyed disk for each of its
// copies. Neither a kill, a partition nor the deletion of a disk after a clean exit is one.
func (w *world) explainAbsence(b *sighting) {
	s := &w.shelves

	s.mu.Lock()
	defer s.mu.Unlock()

	spoiled := 0

	for dir, d := range s.disks {
		if m := d.machine; d.full || m.dir != dir || (m.exit != nil && !slices.Contains(w.machines, m)) {
			spoiled++
		}
	}

	if !w.displaced(b) && spoiled < min(backupCopies, w.Nodes, len(b.disks)) {
		w.violatef("lost backup", "backup %s (%+v) was on %d disks, and is gone; %d disks were full or destroyed", b.ID, b.Occasion, len(b.disks), spoiled)
	}

	b.gone = true
}

// firstAudit reports whether the rollout with this start is audited for the first time.
func (s *shelves) firstAudit(started time.Time) bool {
	if slices.ContainsFunc(s.rollouts, started.Equal) {
		return false
	}

	s.rollouts = append(s.rollouts, started)

	return true
}

// reset forgets what an audit has explained.
func (s *shelves) reset(machines []*machine) {
	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.backups, func(_ string, b *sighting) bool { return b.gone })
	maps.DeleteFunc(s.disks, func(dir string, d *shelf) bool { return d.machine.dir != dir || !slices.Contains(machines, d.machine) })
	clear(s.failures)

	for _, d := range s.disks {
		d.full = false
	}
}
