package succession

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Reserves reports whether the shards of an unresponsive member must wait for its return, because its data
// directory may have the only copy.
func Reserves(t *ownership.Table, ev *Evidence, node segue.NodeID) bool {
	m, known := t.Members[node], ev.Members[node]
	if known.Abandoned || !m.Durable {
		return false
	}

	saved := known.Checkpointed || notes.Restoring.Of(m.Inc).Read(t).Value

	switch m.Storage {
	case ownership.StorageLocal:
		return true
	case ownership.StorageShared:
		return saved
	case ownership.StorageNone:
	}

	unannounced := m.Hosting && !known.Crashed && (known.Withdrawn || unwitnessed(t, ev, &m))

	return saved || known.Reserved || restoring(t, &m, &known) || unannounced
}

// NoteRestores returns the commands that bring [notes.Restoring] in line with the members' profiles. They must
// precede any transfer: once a member owns a shard again, only the note shows that its checkpoint still counts.
func NoteRestores(t *ownership.Table) (cmds []ownership.Command) {
	noted := maps.Collect(notes.Restoring.All(t))

	for _, id := range sorted(t.Profiles) {
		if m, p := t.Members[id], t.Profiles[id]; p.Restoring != noted[m.Inc] && !m.Fenced && m.Storage != ownership.StorageLocal {
			write, _ := notes.Restoring.Of(m.Inc).Read(t).Commands(p.Restoring) // a bool always encodes
			cmds = append(cmds, write...)
		}
	}

	return cmds
}

// restoring reports whether a member may have a checkpoint of shards that one of its former
// incarnations still owns, or mirrored for an absent owner.
func restoring(t *ownership.Table, m *ownership.Member, known *Member) bool {
	if known.Heard && known.Offer.Inc == 0 {
		return false
	}

	for id, s := range t.All() {
		if (s.Owner == m.Node && s.OwnerInc < m.Inc) || t.FormerMirrorOf(id) == m.Node {
			return true
		}
	}

	return false
}

// unwitnessed reports whether a member may have been unable to announce a checkpoint: it
// began to stop while there was no leader, or ended while no current member was running.
func unwitnessed(t *ownership.Table, ev *Evidence, m *ownership.Member) bool {
	known := ev.Members[m.Node]

	switch {
	case known.Heard:
		return false
	case known.Gossiped:
		return known.Stopping && !m.Draining
	}

	for id := range t.Members {
		if other := ev.Members[id]; other.Remembered && other.Leased {
			// The other member has run since before the leader's node started, so its gossip would have passed on
			// a checkpoint announcement by m.
			return false
		}
	}

	return known.Remembered
}

// Aborts returns the commands that must precede the fence or the next Join of a live member.
// After either, the target of an open session inherits its shards with only the processes that it
// has received, although the source's disk or database has all of them, or a copy that is behind has most.
func Aborts(t *ownership.Table, node segue.NodeID, known *Member) []ownership.Command {
	m, cmds := t.Members[node], EndHandoffs(t, node)

	switch {
	case !known.Abandoned && (m.Storage == ownership.StorageLocal || known.Checkpointed || known.Reserved):
		return cmds
	case m.Storage != ownership.StorageShared || !databaseReturns(t, node, known):
		cmds = abortsOf(cmds, func(id segue.ShardID) bool { return known.Behind[id] })
	default:
		cmds = abortsOf(cmds, func(id segue.ShardID) bool { return !readsTheRest(t, &m, t.At(id).Session.To) })
	}

	if !slices.ContainsFunc(cmds, func(cmd ownership.Command) bool { return cmd.Type() == ownership.TypeAbort }) {
		return nil
	}

	return cmds
}

// abortsOf limits the aborts among some commands to the shards that match.
func abortsOf(cmds []ownership.Command, match func(segue.ShardID) bool) (kept []ownership.Command) {
	for _, cmd := range cmds {
		abort, is := cmd.(ownership.Abort)
		abort.Shards = slices.DeleteFunc(slices.Clone(abort.Shards), func(id segue.ShardID) bool { return !match(id) })

		if !is {
			kept = append(kept, cmd)
		} else if len(abort.Shards) > 0 {
			kept = append(kept, abort)
		}
	}

	return kept
}

// Learners returns the serving targets of a member's open pairings. A target that replaces a mirror has every
// acknowledged write, and commits its pairing itself when it loses the source. The leader must give it time to do so
// before proposing the [Aborts].
func Learners(t *ownership.Table, source segue.NodeID) (targets []ownership.Member) {
	for _, s := range t.All() {
		if x := &s.Session; x.Pair && x.From == source && t.Serves(x.To, x.ToInc) && !slices.Contains(targets, t.Members[x.To]) {
			targets = append(targets, t.Members[x.To])
		}
	}

	return targets
}

// EndHandoffs is like [ownership.Table.AbortHandoffs] for a member that gets no more leases. Those commands include a
// Resume, which invalidates the former mirrors of the member's shards. EndHandoffs therefore suspends the member again
// and writes [notes.Unserved], which makes them valid again.
func EndHandoffs(t *ownership.Table, node segue.NodeID) []ownership.Command {
	m, cmds := t.Members[node], t.AbortHandoffs(node)
	if len(cmds) == 0 || !m.Suspended {
		return cmds
	}

	for id, s := range t.All() {
		if s.OwnerInc == m.Inc && !t.FormerMirrorOf(id).IsZero() {
			note, _ := notes.Unserved.Of(m.Inc).Read(t).Commands(notes.Marker{}) // a marker always encodes

			return slices.Concat(cmds, []ownership.Command{ownership.Suspend{Node: node, Inc: m.Inc}}, note)
		}
	}

	return cmds
}

// readsTheRest reports whether a session's target can load from the shared store the processes that its source has
// not sent. The target must use that store. During a rollout it must also not run an older release than the
// source, because it could not decode the source's records.
func readsTheRest(t *ownership.Table, source *ownership.Member, target segue.NodeID) bool {
	ro, active := t.Active()
	older := active && source.Release == newerRelease(ro) && t.Members[target].Release != source.Release

	return shares(t, target) && !older
}

func shares(t *ownership.Table, node segue.NodeID) bool {
	return t.Members[node].Storage == ownership.StorageShared
}

// databaseReturns reports whether a node may yet read what an owner wrote to the shared store.
func databaseReturns(t *ownership.Table, owner segue.NodeID, known *Member) bool {
	others := placement.Eligible(t, func(m *ownership.Member) bool { return m.Node != owner && shares(t, m.Node) })

	return !known.Abandoned || len(others) > 0
}
