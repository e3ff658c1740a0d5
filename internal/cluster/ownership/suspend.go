package ownership

import (
	"github.com/segue-cluster/segue"
)

// LevelSuspend is the command level that [Suspend] and [Resume] require.
const LevelSuspend = 4

// Suspend records that a node's lease has expired. Its mirrored shards fail over, and the
// others wait until it resumes or is fenced. The leader proposes it.
type Suspend struct {
	Node segue.NodeID      `msgpack:"n"`
	Inc  segue.Incarnation `msgpack:"i"`
}

// Resume lets a suspended node that is back in contact acquire a lease, once it has applied
// this entry and so knows which shards it has lost.
type Resume struct {
	Node segue.NodeID      `msgpack:"n"`
	Inc  segue.Incarnation `msgpack:"i"`
}

// Type implements [Command].
func (Suspend) Type() Type { return TypeSuspend }

// Type implements [Command].
func (Resume) Type() Type { return TypeResume }

// Serves reports whether that incarnation of the node may have a lease: it is live
// and not suspended.
func (t *Table) Serves(node segue.NodeID, inc segue.Incarnation) bool {
	return t.Live(node, inc) && !t.Members[node].Suspended
}

func (t *Table) suspend(c Suspend, r *Result) Refusal {
	if t.Level < LevelSuspend {
		return RefusedLevel
	}

	return t.pause(c.Node, c.Inc, r, func(m *Member) { m.Suspended = true })
}

func (t *Table) resume(index uint64, c Resume, r *Result) Refusal {
	return t.pause(c.Node, c.Inc, r, func(m *Member) {
		if m.Suspended {
			m.Suspended, m.Resumed = false, index
		}
	})
}

// pause changes whether a live node is suspended.
func (t *Table) pause(node segue.NodeID, inc segue.Incarnation, r *Result, change func(m *Member)) Refusal {
	if !t.Live(node, inc) {
		return RefusedFenced
	}

	m := t.Members[node]
	change(&m)
	if m != t.Members[node] {
		t.Members[node] = m
		r.Members = append(r.Members, node)
	}

	return Done
}
