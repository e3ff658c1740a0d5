package protocol

import (
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// table returns the ownership table on which the leader decides.
func (s *site) table() *ownership.Table {
	if s.plan.bug != bugOwnersOnly {
		return s.log.Table
	}

	t := *s.log.Table
	t.FormerMirrors = nil

	return &t
}

// evidence returns the evidence of a leader that is in contact with every running node. As after an election, the leader
// knows of a node that is down only what the node announced when it stopped, and assumes that its lease holds until it
// expires.
func (s *site) evidence() *leader.Evidence {
	ev := &leader.Evidence{Members: make(map[segue.NodeID]leader.Member, maxNodes), Shards: map[segue.ShardID]leader.Shard{}}

	for id, row := range s.log.Table.All() {
		known := leader.Shard{Storage: s.plan.storage, Processes: 1, Orphaned: time.Hour, ProfileFresh: true}
		if former := s.log.FormerMirror; id == 0 && former.OwnerInc == row.OwnerInc && !former.Resumed {
			known.FormerMirror, known.PartialMirror = former.Node, former.Partial && s.plan.bug != bugPartialMirror
		}

		ev.Shards[id] = known
	}

	for x := range s.nodes {
		if s.nodes[x].self.Inc != 0 {
			ev.Members[nodeID(x)] = s.evidenceOf(x)
		}
	}

	return ev
}

func (s *site) evidenceOf(x int) leader.Member {
	n := &s.nodes[x]

	known := leader.Member{
		Leased: !n.expired, Heard: !n.down, Lapsed: n.down && s.plan.bug != bugDeadHeir, Withdrawn: n.told && s.plan.bug != bugStoppingHeir,
		Checkpointed: n.announced, Reserved: n.reserved, Abandoned: n.abandoned,
	}
	if n.expired {
		known.Expired = "silent"
	}

	if !n.down {
		s.offerSaved(x, &known.Offer)
		s.offerStored(x, &known.Offer)
	}

	if s.plan.bug == bugByRole && s.log.Table.Shards[0].Owner == nodeID(x) {
		known.Offer.Standings = nil
	}

	return known
}

// leaderSteps adds the leader's decisions, and reports whether one of them transfers a shard.
func (s *site) leaderSteps(add func(name string, do func(s *site))) (transfers bool) {
	d := leader.Decide(s.table(), s.evidence())
	if len(d.Fences) > 0 {
		add("the leader fences", (*site).fence)
	}

	for _, cmd := range d.Transfers {
		add(cmd.Type().String(), func(s *site) { s.commit(cmd) })
	}

	// Mirrors are assigned, but not replaced. Another search covers that.
	if row := &s.log.Table.Shards[0]; s.plan.repairs && row.Mirror.Session == 0 && s.hasSessionLeft(row.LastSession) {
		for _, cmd := range placement.Mirrors(s.log.Table, func(segue.ShardID) (bool, bool) { return true, true }) {
			add(cmd.Type().String(), func(s *site) { s.commit(cmd) })
		}
	}

	return len(d.Transfers) > 0
}

// noteRestores commits the notes about restoring nodes. It runs after each step, because a real node's profile precedes its offer.
func (s *site) noteRestores() {
	if s.plan.storage != ownership.StorageNone || s.plan.bug == bugUnnotedRestore {
		return
	}

	profiles := map[segue.NodeID]ownership.Profile{}

	for x := range s.nodes {
		if n := &s.nodes[x]; !n.down {
			profiles[nodeID(x)] = ownership.Profile{Restoring: n.restoring || len(s.dirs[x].pending()) > 0}
		}
	}

	s.commit(leader.NoteRestores(s.log.Table.WithProfiles(profiles))...)
}

// tell informs the leader that a node has withdrawn.
func (s *site) tell(x int) {
	s.nodes[x].told = true

	t := s.log.Table
	if row := &t.Shards[0]; row.Mirror.Session != 0 && (row.Owner == nodeID(x) || row.Mirror.Node == nodeID(x)) && s.plan.bug != bugStoppingHeir {
		s.commit(leader.SuspendWithdrawn(t, new(t.Members[nodeID(x)]))...)
	}
}

// expire ends the leader's wait for a node. The leader first learns of all withdrawals, because lease renewals report
// them sooner than the wait ends.
func (s *site) expire(x int) {
	for y := range s.nodes {
		if n := &s.nodes[y]; n.withdrawn && !n.told {
			s.tell(y)
		}
	}

	s.nodes[x].expired = true
	s.fence()
}

// fence carries out the leader's decisions on the expired members.
func (s *site) fence() {
	for {
		d := leader.Decide(s.table(), s.evidence())
		if len(d.Fences) == 0 {
			return
		}

		for _, node := range d.Reserved {
			s.nodes[indexOf(node)].reserved = true
		}

		if fence, ok := d.Fences[0].(ownership.Fence); ok {
			s.commit(s.aborts(indexOf(fence.Node))...)
		}

		s.commit(d.Fences[0])
	}
}

// aborts returns the commands that precede the fence or the next Join of a node.
func (s *site) aborts(x int) []ownership.Command {
	if s.log.Table.Members[nodeID(x)].Fenced {
		return nil
	}

	return leader.Aborts(s.log.Table, nodeID(x), new(s.evidenceOf(x)))
}

func (s *site) abandon(x int) {
	s.nodes[x].abandoned = true
	s.assessDamage()
	s.expire(x)
	s.commit(s.log.Table.Abandon(nodeID(x), "forced")...)

	if s.witness.Node == nodeID(x) { // an abandoned node is no witness, even if it returns
		s.witness = view.Peer{}
	}
}

// checkpointed reports whether the leader knows of a node's checkpoint once that node asks to join.
func (s *site) checkpointed(x int) bool {
	n := &s.nodes[x]

	return n.announced || slices.ContainsFunc(s.dirs[x].files, func(f siteFile) bool { return f.inc == n.self.Inc })
}

// mayRejoin reports whether the Join of a former mirror need not wait for the suspension of a withdrawn owner.
func (s *site) mayRejoin(x int) bool {
	return !slices.ContainsFunc(leader.MirroredOwners(s.log.Table, nodeID(x), s.checkpointed(x)), func(owner ownership.Member) bool {
		return s.nodes[indexOf(owner.Node)].withdrawn
	})
}

// prepareJoin suspends the dead owner of a restarted mirror, and aborts the node's own handoffs.
func (s *site) prepareJoin(x int) {
	s.nodes[x].announced = s.checkpointed(x)

	for _, owner := range leader.MirroredOwners(s.log.Table, nodeID(x), s.nodes[x].announced) {
		switch y := indexOf(owner.Node); {
		case s.nodes[y].gone:
			s.commit(leader.Suspension(&owner, nil)...)
		case s.nodes[y].down: // it asks to join too
			s.nodes[y].announced = s.checkpointed(y)
			s.commit(leader.Suspension(&owner, s.aborts(y))...)
		}
	}

	s.commit(s.aborts(x)...)
}
