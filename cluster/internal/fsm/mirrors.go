package fsm

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// A FormerMirror is a mirror that was fenced or restarted after its owner had stopped serving. The
// owner has acknowledged nothing since, so the mirror's store or checkpoint is still current.
type FormerMirror struct {
	Node     segue.NodeID      `msgpack:"n"`
	Inc      segue.Incarnation `msgpack:"i"`
	OwnerInc segue.Incarnation `msgpack:"o"`

	// Partial is set once a quarantined process, which the mirror did not have, has rejoined the shard.
	Partial bool `msgpack:"p,omitempty"`

	// Resumed is set while the copy is unproven: the owner was resumed, but perhaps only to abort its handoffs.
	// See [notes.Unserved]. Snapshots omit such a mirror, because older versions would take it for a valid one.
	Resumed bool `msgpack:"-"`
}

// formerMirrors is derived from the log, and no command depends on it. A value is never modified.
type formerMirrors map[segue.ShardID]FormerMirror

// FormerMirror returns the former mirror of a shard, or the zero value. It outlasts a change of
// owner, so that the new owner can tell whether its copy is current. It takes no lock.
func (m *Machine) FormerMirror(shard segue.ShardID) FormerMirror { return (*m.mirrors.Load())[shard] }

// recordMirrors updates the former mirrors for an applied entry. The lock is held.
func (m *Machine) recordMirrors(cmd ownership.Command, r *ownership.Result) {
	var rejoined []segue.ShardID

	for i := range r.Changes {
		if q := m.table.Isolated(r.Changes[i].Shard); q != nil && q.Process == "" {
			rejoined = append(rejoined, q.Home)
		}
	}

	unserved, noted := notes.Unserved.WrittenBy(cmd)

	relevant := []ownership.Type{ownership.TypeJoin, ownership.TypeFence, ownership.TypeResume, ownership.TypeOpen}
	if len(rejoined) == 0 && !noted && !slices.Contains(relevant, cmd.Type()) {
		return
	}

	next := m.remainingMirrors(cmd, r, unserved)

	for i := range r.Changes {
		c := &r.Changes[i]
		was, s := c.Before.Mirror, &c.After

		switch {
		case cmd.Type() == ownership.TypeOpen: // the new session's target may overwrite the former mirror's stored copy
			delete(next, c.Shard)
		case was.Session != 0 && s.Mirror.Session == 0 && !m.table.Serves(s.Owner, s.OwnerInc):
			// Any session that is still open has the mirror as its target, which stored each result before the owner got it.
			next[c.Shard] = FormerMirror{Node: was.Node, Inc: was.Inc, OwnerInc: s.OwnerInc}
		}
	}

	for _, home := range rejoined {
		if f := next[home]; f.OwnerInc == m.table.Shards[home].OwnerInc {
			f.Partial = true
			next[home] = f
		}
	}

	m.setMirrors(next)
}

// remainingMirrors returns the former mirrors that are still valid after a log entry. If the entry writes
// [notes.Unserved], unserved is that note's incarnation. The lock is held.
func (m *Machine) remainingMirrors(cmd ownership.Command, r *ownership.Result, unserved segue.Incarnation) formerMirrors {
	resume, resumed := cmd.(ownership.Resume)
	resumed = resumed && r.Err() == nil
	aborting := resumed && len(m.table.AbortHandoffs(resume.Node)) > 0

	next := formerMirrors{}

	for id, f := range *m.mirrors.Load() {
		switch s := m.table.At(id); {
		case resumed && f.OwnerInc == resume.Inc:
			if f.Resumed || !aborting {
				continue
			}

			f.Resumed = true
		case f.Resumed && !m.table.Live(s.Owner, f.OwnerInc):
			continue
		case f.OwnerInc == unserved && !m.table.Serves(s.Owner, f.OwnerInc):
			f.Resumed = false
		}

		next[id] = f
	}

	return next
}

// setMirrors replaces the former mirrors, also in the table. The lock is held.
func (m *Machine) setMirrors(all formerMirrors) {
	// A recovery from quorum loss may have dropped an entry that ended the mirror.
	maps.DeleteFunc(all, func(id segue.ShardID, f FormerMirror) bool {
		s := m.table.At(id)

		return s != nil && s.OwnerInc == f.OwnerInc && uint64(s.Epoch) <= m.table.Base.Index
	})

	m.mirrors.Store(&all)
	m.table.FormerMirrors = nil

	for id, f := range all.proven() {
		if m.table.FormerMirrors == nil {
			m.table.FormerMirrors = map[segue.ShardID]ownership.FormerMirror{}
		}

		m.table.FormerMirrors[id] = ownership.FormerMirror{Node: f.Node, OwnerInc: f.OwnerInc}
	}
}

func (all formerMirrors) proven() formerMirrors {
	proven := maps.Clone(all)
	maps.DeleteFunc(proven, func(_ segue.ShardID, f FormerMirror) bool { return f.Resumed })

	return proven
}
