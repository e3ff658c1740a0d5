package autorollout

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// In this package, the roster is a note that names some nodes of each release that have been ready and have not
// been told to stop since. It distinguishes a restart after a crash from a new deployment. The member list cannot,
// because a restarted node replaces its earlier entry there.
const (
	rosterPerRelease = 6
	maxRoster        = 24 // this many names fit in a note, even at their maximum length
)

// remaining returns the members by name, except those that are being stopped. Of several members with the same
// name, only the latest incarnation counts.
func remaining(t *ownership.Table) map[string]ownership.Member {
	byName := map[string]ownership.Member{}

	for _, m := range t.Members {
		if m.Inc > byName[m.Name].Inc {
			byName[m.Name] = m
		}
	}

	for name, m := range byName {
		if m.Draining {
			delete(byName, name)
		}
	}

	return byName
}

// Roster returns the roster that node self should store: without stopped nodes and, if it is ready and there is
// room, with itself. Once each node has stored its result, none makes a further change.
func Roster(t *ownership.Table, self segue.NodeID, ready bool) []string {
	me, members := t.Members[self], remaining(t)
	names := slices.DeleteFunc(notes.Roster.Read(t).Value, func(name string) bool { return members[name].Inc == 0 })

	if !ready || me.Fenced || members[me.Name].Node != self || slices.Contains(names, me.Name) {
		return names
	}

	// This ready node shows that its release is deployed, so the release's dead nodes need no entries.
	names = slices.DeleteFunc(names, func(name string) bool { return members[name].Fenced && members[name].Release == me.Release })
	siblings := 0

	for _, name := range names {
		if members[name].Release == me.Release {
			siblings++
		}
	}

	if siblings < rosterPerRelease && len(names) < maxRoster {
		names = append(names, me.Name)
	}

	return names
}

// keepRoster updates the roster until ctx is done, also while the node drains.
func (d *Driver) keepRoster(ctx context.Context) {
	for ctx.Err() == nil {
		var (
			stored notes.Note[[]string]
			wanted []string
		)

		changed := d.Cluster.Changed()
		ready := d.Readiness.Err() == nil

		d.Cluster.Table(func(t *ownership.Table) { stored, wanted = notes.Roster.Read(t), Roster(t, d.Cluster.ID(), ready) })

		switch {
		case !slices.Equal(stored.Value, wanted):
			d.writeRoster(ctx, stored, wanted)
		case !ready:
			clock.Pause(ctx, decideEvery)
		default:
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

func (d *Driver) writeRoster(ctx context.Context, stored notes.Note[[]string], names []string) {
	write, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()

	if _, err := stored.Update(write, d.Cluster, names); err != nil {
		d.Log.DebugContext(ctx, "failed to update the roster of ready nodes", "err", err)
		clock.Pause(ctx, decideEvery)
	}
}
