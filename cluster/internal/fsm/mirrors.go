package fsm

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// A FormerMirror is a mirror that was fenced or restarted after its owner had stopped serving. The
// owner has acknowledged nothing since, so the mirror's store or checkpoint is still current.
type FormerMirror struct {
	Node     segue.NodeID      `msgpack:"n"`
	Inc      segue.Incarnation `msgpack:"i"`
	OwnerInc segue.Incarnation `msgpack:"o"`

	// Partial is set once a quarantined process, which the mirror did not have, has rejoined the shard.
	Partial bool `msgpack:"p,omitempty"`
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

	relevant := []ownership.Type{ownership.TypeJoin, ownership.TypeFence, ownership.TypeResume, ownership.TypeOpen}
	if len(rejoined) == 0 && !slices.Contains(relevant, cmd.Type()) {
		return
	}

	next := formerMirrors{}
	maps.Copy(next, *m.mirrors.Load())

	if resume, ok := cmd.(ownership.Resume); ok && r.Err() == nil {
		maps.DeleteFunc(next, func(_ segue.ShardID, f FormerMirror) bool { return f.OwnerInc == resume.Inc })
	}

	for i := range r.Changes {
		c := &r.Changes[i]
		was, s := c.Before.Mirror, &c.After

		switch {
		case s.Session.ID != 0: // the new session's target may overwrite the former mirror's stored copy
			delete(next, c.Shard)
		case was.Session == 0 || s.Mirror.Session != 0 || m.table.Serves(s.Owner, s.OwnerInc):
		default:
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

// setMirrors replaces the former mirrors, also in the table. The lock is held.
func (m *Machine) setMirrors(all formerMirrors) {
	m.mirrors.Store(&all)
	m.table.FormerMirrors = nil

	if len(all) > 0 {
		m.table.FormerMirrors = make(map[segue.ShardID]ownership.FormerMirror, len(all))
	}

	for id, f := range all {
		m.table.FormerMirrors[id] = ownership.FormerMirror{Node: f.Node, OwnerInc: f.OwnerInc}
	}
}
