// Package ahead serves the calls between the releases of a rollout that the order of its shards and clients cannot prevent. It
// moves shards ahead of their stage, holds back handlers whose callees are leaving, and counts the values that are dropped
// nevertheless. See docs/internals/features.md.
package ahead

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// A course is the way that the shards of the latest rollout take. It is zero if there is none.
type course struct {
	revision segue.Revision
	from, to string // swapped in a rollback
	active   bool
	returns  bool // in a rollback or an undo
	ordered  bool // the clients follow the shards, or precede them
	leaving  bool // shards move, or are about to
	begun    bool // the first of them have been assigned
	open     bool // a call may move its shard ahead of its stage
	since    uint64
}

func courseOf(t *ownership.Table) course {
	if len(t.Rollouts) == 0 {
		return course{}
	}

	ro := &t.Rollouts[len(t.Rollouts)-1]
	o := notes.OrderOf(t, ro)
	c := course{revision: ro.Revision, from: ro.From, to: ro.To, active: !ro.Phase.Ended(), ordered: o.Order != nil, since: ro.Since}

	c.returns = ro.Undoes != 0 || ro.Back()

	if ro.Back() || ro.Phase == ownership.RolledBack {
		c.from, c.to = ro.To, ro.From
		c.leaving, c.begun = c.active, assignsTo(t, c.to)

		return c
	}

	c.begun = ro.Ledger.Shards > 0 || assignsTo(t, c.to)

	shards := o.Stages[ro.Stage].Shards
	first := notes.FirstStage.Of(ro.Revision).Read(t).Value
	canary := ro.Stage == 0 && first.Request == ro.Request && len(first.Canary) > 0
	held := canary || o.Wait(ro.Stage, ro.StageTime) == ownership.StageHold
	running := c.active && ro.Phase != ownership.Paused

	// Without a bake, the stage limits the state that a crash of the new release can lose.
	c.open = running && shards > 0 && !held && (ro.Bake > 0 || c.returns) && (o.Adds || o.Removes)
	c.leaving = c.open || (running && shards == 100)

	return c
}

func assignsTo(t *ownership.Table, release string) bool {
	return slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Rollout != 0 && t.Members[s.Assigned].Release == release })
}

// A Prospect says whether a shard will come to the release that needs it.
type Prospect uint8

// The prospects.
const (
	Stays    Prospect = iota
	Expected          // the release has yet to start its rollout
	Prepared          // the release runs its before_move hook, which may be waiting for the caller
	Wanted            // the shard moves once that is requested
	Assigned          // it is on its way, or has just arrived
	Moving            // its processes are being handed over
)

// prospect returns whether a shard, which the caller believes to be on owner, will come to a release.
func (c *course) prospect(t *ownership.Table, release string, shard segue.ShardID, owner segue.NodeID) Prospect {
	s := &t.Shards[shard]
	of := func(id segue.NodeID) bool { return t.Members[id].Release == release }

	switch {
	case of(s.Owner) && s.Owner != owner:
		return Assigned
	case of(s.Owner), !c.active, c.to != release, s.Hold.Reason != "" && s.Hold.Index > c.since:
		return Stays
	case s.Session.Moves() && of(s.Session.To):
		return Moving
	case !receives(t, release):
	case of(s.Assigned), c.leaving && !c.open:
		return Assigned
	case c.open:
		return Wanted
	}

	return Stays
}

// receives reports whether a node of a release can take a shard now.
func receives(t *ownership.Table, release string) bool {
	return len(placement.Eligible(t, func(m *ownership.Member) bool {
		p := t.Profiles[m.Node] // it may be outdated, and show the node as it was while it joined

		return m.Release == release && !m.Suspended && !p.LowMemory && p.StorageFault == "" && p.Sick == ""
	})) > 0
}
