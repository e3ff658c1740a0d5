package ownership

import (
	"slices"

	"github.com/segue-cluster/segue"
)

func (c Join) valid() bool {
	return c.Voters <= MaxVoters && !c.Node.IsZero() && c.Start != 0 && c.Name != "" && c.Release != "" &&
		short(c.Name, c.Release, c.Host, c.Addrs.Gossip, c.Addrs.Data, c.Addrs.Admin, c.Addrs.Gateway, c.Addrs.Ops)
}

// MayJoin returns why a node cannot join, or [Done]. It does not check whether the node's name is in use.
func (t *Table) MayJoin(c *Join) Refusal {
	former, known := t.Members[c.Node]

	switch {
	case known && former.Start == c.Start && former.Fenced:
		return RefusedFenced
	case known && former.Start == c.Start:
		return Done // repeated command
	case !c.valid():
		return RefusedArgument
	case c.MaxLevel < t.Level:
		return RefusedLevel
	case !known && len(t.Members) >= MaxMembers:
		return RefusedLimit
	}

	return Done
}

func (t *Table) join(index uint64, c Join, r *Result) Refusal {
	former, known := t.Members[c.Node]

	again := known && former.Start == c.Start
	if again {
		r.Incarnation = former.Inc
	}

	if refusal := t.MayJoin(&c); refusal != Done || again {
		return refusal
	}

	// The name must be unique among unfenced members. Whether the member that has the name is still running is not
	// in the table; the leader checks that before it proposes the Join.
	for _, m := range t.Members {
		if m.Name == c.Name && m.Node != c.Node && !m.Fenced {
			return RefusedName
		}
	}

	if known && !former.Fenced {
		t.died(c.Node, former.Inc)
	}

	r.Incarnation = segue.Incarnation(index)
	t.Members[c.Node] = Member{
		Node: c.Node, Inc: segue.Incarnation(index), Start: c.Start, Name: c.Name, Release: c.Release, Addrs: c.Addrs,
		MaxLevel: c.MaxLevel, Host: c.Host, Hosting: c.Hosting, Durable: c.Durable, Storage: StorageOf(c.Start),
	}
	r.Members = append(r.Members, c.Node)

	t.unmirror(c.Node, r) // the previous incarnation's mirror copies are gone

	if c.Voters != 0 {
		t.Voters = c.Voters
	}

	// Cancel the moves to a node that returns with another release or as a keeper: it was chosen as a host of its
	// previous release.
	if known && (former.Release != c.Release || !c.Hosting) {
		t.forget(c.Node, r)
	}

	return Done
}

func (t *Table) leave(c Leave, r *Result) Refusal {
	m, ok := t.Members[c.Node]
	if !ok || m.Inc != c.Inc {
		return Done // already removed, or replaced by a newer incarnation
	}

	for _, s := range t.All() {
		if s.Owner == c.Node || (s.Session.ID != 0 && (s.Session.From == c.Node || s.Session.To == c.Node)) {
			return RefusedBusy
		}
	}

	delete(t.Members, c.Node)
	t.forget(c.Node, r)
	t.unmirror(c.Node, r)
	r.Members = append(r.Members, c.Node)

	return Done
}

func (t *Table) drain(c Drain, r *Result) Refusal {
	m, ok := t.Members[c.Node]
	if !ok || m.Inc != c.Inc {
		return RefusedMember
	}

	if m.Draining != c.On {
		m.Draining = c.On
		t.Members[c.Node] = m
		r.Members = append(r.Members, c.Node)
	}

	return Done
}

func (t *Table) fence(c Fence, r *Result) Refusal {
	m, ok := t.Members[c.Node]

	switch {
	case !ok || m.Inc > c.Inc, m.Inc == c.Inc && m.Fenced:
		return Done // already removed, superseded or fenced
	case m.Inc != c.Inc || !short(c.Reason):
		return RefusedArgument
	}

	m.Fenced, m.Suspended = true, false
	t.Members[c.Node] = m
	t.died(c.Node, c.Inc)
	t.forget(c.Node, r)
	t.unmirror(c.Node, r)
	r.Members = append(r.Members, c.Node)

	return Done
}

// died counts a failed incarnation in the active rollout's ledger, if it owned a shard.
func (t *Table) died(node segue.NodeID, inc segue.Incarnation) {
	owned := func(s Shard) bool { return s.Owner == node && s.OwnerInc == inc }

	if ro, ok := t.Active(); ok && slices.ContainsFunc(t.Shards, owned) {
		ro.Ledger.Restarts++
	}
}

// forget cancels the assignments to a node that can no longer receive them. Rollouts and drains then choose other
// targets.
func (t *Table) forget(node segue.NodeID, r *Result) {
	for id, row := range t.All() {
		if row.Assigned != node {
			continue
		}

		s := *row
		s.Assigned = segue.NodeID{}
		s.Cause = CauseNone
		s.Rollout = 0
		t.set(id, s, r)
	}
}

// unmirror ends the mirrors at a node that can no longer take over: their
// owners need not wait for it any more.
func (t *Table) unmirror(node segue.NodeID, r *Result) {
	for i := range t.Shards {
		if s := t.Shards[i]; s.Mirror.Session != 0 && s.Mirror.Node == node {
			s.Mirror = Mirror{}
			t.set(segue.ShardID(i), s, r)
		}
	}
}
