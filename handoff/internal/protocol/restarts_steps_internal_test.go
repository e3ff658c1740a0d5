package protocol

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/internal/shardstate"
	"github.com/segue-cluster/segue/internal/view"
)

type siteStep struct {
	name string
	do   func(s *site)
}

// progress returns the steps that the cluster takes by itself, including restarts.
func (s *site) progress() (steps []siteStep) {
	if len(s.frames) > 0 {
		steps = append(steps, siteStep{s.frames[0].Kind.String() + " arrives", (*site).deliver})
	}

	for i, cmd := range s.proposals {
		steps = append(steps, siteStep{cmd.Type().String(), func(s *site) {
			s.proposals = slices.Concat(s.proposals[:i], s.proposals[i+1:])
			s.commit(cmd)
		}})
	}

	for _, cmd := range leader.Decide(s.log.Table, s.evidence()).Transfers {
		steps = append(steps, siteStep{cmd.Type().String(), func(s *site) { s.commit(cmd) }})
	}

	for x := range s.nodes {
		s.nodeSteps(x, func(name string, do func(s *site)) { steps = append(steps, siteStep{nodeName(x) + " " + name, do}) })
	}

	if rows := s.log.States; len(rows) > 1 && rows[0].Owner != rows[1].Owner && !s.followed {
		steps = append(steps, siteStep{"the victim is assigned", func(s *site) {
			s.followed = true
			s.commit(ownership.Assign{Moves: []ownership.Move{{Shard: victimShard, To: rows[1].Owner}}})
			s.commit(ownership.Unhold{Shards: []segue.ShardID{victimShard}})
		}})
	}

	return steps
}

func (s *site) nodeSteps(x int, add func(name string, do func(s *site))) {
	n := &s.nodes[x]
	if n.down {
		add("restarts", func(s *site) { s.restart(x) })

		if !n.expired {
			add("is fenced", func(s *site) { s.fence(x) })
		}

		return
	}

	if len(n.loads) > 0 {
		add("loads", func(s *site) { s.finishLoad(x) })
	}

	for _, r := range n.replicas {
		if r == nil {
			continue
		}

		id := r.cfg.Shard

		if _, pending := Unrecorded(r); pending {
			add("reports a loss", func(s *site) { s.report(x, id) })
		}

		// Each shard gets one session.
		if to, _ := Destination(r); to == s.nodes[1-x].self && r.view.LastSession == 0 && n.moment().Lease && s.nodes[1-x].moment().Lease {
			add("opens a session", func(s *site) { s.open(x, id) })
		}

		for _, p := range r.sorted() {
			if r.role == Flipping && len(s.frames) == 0 && p.mode == Local && !p.paired && r.fits(p) && p.turn == 0 {
				add("cuts over "+p.addr.String(), func(s *site) { s.on(x, id, func(r *Replica, _ Moment, out *Effects) { r.Flip(p.addr, out) }) })

				break
			}
		}

		if r.owner() && !r.gate.shut && !r.accounted() { // as it does for a call to an absent process
			add("counts its processes", func(s *site) { s.on(x, id, func(r *Replica, _ Moment, out *Effects) { r.audit(out) }) })
		}
	}
}

// disturbances returns the faults, and the one write.
func (s *site) disturbances() (steps []siteStep) {
	for x := range s.nodes {
		n := &s.nodes[x]

		fault := func(kind string, possible bool, name string, do func(s *site)) {
			if possible && s.faults < s.plan.faults && strings.Contains(s.plan.kinds, kind) {
				steps = append(steps, siteStep{nodeName(x) + " " + name, func(s *site) {
					s.faults++
					do(s)
				}})
			}
		}

		fault("s", !n.down, "STOPS", func(s *site) { s.stop(x) })
		fault("c", !n.down, "CRASHES", func(s *site) { s.crash(x) })
		fault("f", n.down && !n.abandoned, "is FORCED to leave", func(s *site) { s.abandon(x) })
		fault("d", n.down, "LOSES the saved victim", func(s *site) { s.dropSaved(x) })
		fault("m", !n.down && n.has(victim), "DROPS the victim", func(s *site) { s.drop(x) })
		fault("w", n.down && s.log.States[0].OwnerInc == n.self.Inc, "has its store REWOUND", (*site).rewind)

		if s.plan.writes && !s.written && s.faults == 0 && len(s.frames) == 0 && n.replicas[n.shardOf(victim)].owner() {
			steps = append(steps, siteStep{"a client writes", func(s *site) {
				s.written = true
				s.write(x, victim, 3)
			}})
		}
	}

	return steps
}

func (s *site) deliver() {
	f := s.frames[0]
	s.frames = s.frames[1:]
	f.Table = cloneTable(f.Table)
	s.on(f.to, f.Shard, func(r *Replica, at Moment, out *Effects) { r.Frame(&f.Frame, at, out) })
}

func (s *site) open(x int, id segue.ShardID) {
	s.sessions++
	from := s.nodes[x].self
	to, pair := Destination(s.nodes[x].replicas[id])

	s.on(x, id, func(r *Replica, _ Moment, _ *Effects) {
		r.Move(view.Session{ID: s.sessions, From: from, To: to, Pair: pair})
	})
	s.commit(ownership.Open{
		Session: s.sessions, From: from.Node, FromInc: from.Inc, To: to.Node, ToInc: to.Inc, Pair: pair,
		Shards: []ownership.ShardEpoch{{Shard: id, Epoch: s.log.Table.At(id).Epoch}},
	})
}

// report records the oldest unrecorded loss of a replica.
func (s *site) report(x int, id segue.ShardID) {
	loss, _ := Unrecorded(s.nodes[x].replicas[id])
	report := ownership.ReportLoss{
		Shard: ownership.ShardEpoch{Shard: id, Epoch: s.log.Table.At(id).Epoch}, Node: loss.From.Node, Inc: loss.From.Inc,
		Count: uint64(len(loss.Names)), Names: loss.Names, All: loss.Names == nil,
	}

	if next, due := report.Next(s.log.Table); s.plan.bug == bugReportApart {
		s.commit(report)
	} else if due {
		s.commit(next)
	}

	s.rewound = s.rewound && report.Count == 0
	s.on(x, id, Recorded)
}

func (s *site) accept() {
	s.commit(ownership.AcceptLosses{Shards: []segue.ShardID{0}, Seen: s.log.Table.Index})
}

// drop removes the victim from the memory of a node, as a bug would.
func (s *site) drop(x int) {
	s.excused = true
	s.on(x, s.nodes[x].shardOf(victim), func(r *Replica, _ Moment, _ *Effects) { r.remove(victim) })
}

func (s *site) stop(x int) {
	s.cut(x)
	s.nodes[x].down, s.nodes[x].stopped = true, true

	if s.plan.bug != bugLateFrames || !s.nodes[x].replicas[0].role.target() {
		s.exit(x)
	}
}

func (s *site) crash(x int) {
	n := &s.nodes[x]
	holds := slices.ContainsFunc(n.replicas[:], func(r *Replica) bool { return r != nil && r.Count() > 0 })
	s.excused = s.excused || (holds && n.file == nil && s.plan.storage == ownership.StorageNone)
	s.exit(x)
}

func (s *site) exit(x int) {
	n := &s.nodes[x]
	*n = siteNode{self: n.self, file: n.file, down: true, stopped: n.stopped}
	s.frames = nil

	for _, r := range s.nodes[1-x].replicas {
		if r != nil && r.session.ID != 0 {
			s.on(1-x, r.cfg.Shard, func(r *Replica, _ Moment, out *Effects) { r.Unlinked(r.session.ID, io.EOF, out) })
		}
	}
}

// abortSessions precedes the fence or the next Join of a node.
func (s *site) abortSessions(x int) {
	if !s.log.Table.Members[nodeID(x)].Fenced {
		s.commit(leader.Aborts(s.log.Table, nodeID(x), new(s.evidence().Members[nodeID(x)]))...)
	}
}

func (s *site) fence(x int) {
	s.nodes[x].expired = true

	for !s.log.Table.Members[nodeID(x)].Fenced {
		cmd := leader.Decide(s.log.Table, s.evidence()).Fences[0]
		if cmd.Type() == ownership.TypeFence {
			s.abortSessions(x)
		}

		s.commit(cmd)
	}

	// A node that was killed in a restore is not awaited for the shards that it had regained.
	n := &s.nodes[x]
	regained := slices.ContainsFunc(s.log.States, func(row shardstate.ShardState) bool { return row.OwnerInc == n.self.Inc })
	s.excused = s.excused || (n.file != nil && !n.stopped && regained)
}

func (s *site) abandon(x int) {
	s.excused, s.nodes[x].abandoned = true, true
	s.fence(x)
	s.commit(s.log.Table.Abandon(nodeID(x), "forced")...)
}

func (s *site) restart(x int) {
	if s.nodes[x].replicas[0] != nil {
		s.exit(x)
	}

	for _, owner := range leader.MirroredOwners(s.log.Table, nodeID(x), false) {
		if s.nodes[1-x].down {
			s.commit(ownership.Suspend{Node: owner.Node, Inc: owner.Inc})
		}
	}

	s.abortSessions(x)
	s.join(x)
}

func (s *site) join(x int) {
	s.commit(ownership.Join{
		Node: nodeID(x), Start: s.plan.storage.Tag(s.log.Table.Index << 3), Name: nodeName(x), Release: "1",
		MaxLevel: ownership.MaxLevel, Hosting: true, Durable: true,
	})

	n := &s.nodes[x]
	*n = siteNode{self: view.Peer{Node: nodeID(x), Inc: s.log.Table.Members[nodeID(x)].Inc}, file: n.file, pending: n.file}
	n.replicas[0] = s.newReplica(x, 0)
	s.regroup(x)
	s.follow(x)
}

// evidence is that of a leader that has heard every node. It counts on a node that is down until its lease expires.
func (s *site) evidence() *leader.Evidence {
	ev := &leader.Evidence{Members: map[segue.NodeID]leader.Member{}, Shards: map[segue.ShardID]leader.Shard{}}

	for id, row := range s.log.Table.All() {
		known := leader.Shard{Storage: s.plan.storage, Processes: 1, Orphaned: time.Hour, ProfileFresh: true}
		if former := s.log.FormerMirror; id == 0 && former.OwnerInc == row.OwnerInc {
			known.FormerMirror, known.PartialMirror = former.Node, former.Partial && s.plan.bug != bugPartialMirror
		}

		ev.Shards[id] = known
	}

	for x := range s.nodes {
		n := &s.nodes[x]

		known := leader.Member{Leased: !n.expired, Heard: true, Checkpointed: n.stopped && n.file != nil, Abandoned: n.abandoned}
		if n.expired {
			known.Expired = "silent"
		}

		if n.stopped && s.log.Table.Shards[0].Mirror.Inc == n.self.Inc { // a mirror's copy is in no checkpoint
			known.Leased = false
		}

		s.offer(x, &known)
		ev.Members[nodeID(x)] = known
	}

	return ev
}

// offer sets the shards that a node can resume.
func (s *site) offer(x int, known *leader.Member) {
	n, d := &s.nodes[x], s.disk(x)
	offer := &known.Offer
	stored := [maxShards]bool{d.marker == MarkerComplete, len(d.chains[1]) > 0}

	pending := n.pending
	if n.down {
		restarted := *s
		restarted.nodes[x].pending = n.file
		restarted.regroup(x)
		pending = restarted.nodes[x].pending
	}

	for id, row := range s.log.Table.All() {
		switch _, saved := pending[id]; {
		case row.Owner != nodeID(x), row.OwnerInc == n.self.Inc, !saved && !stored[id]:
		case offer.Inc == row.OwnerInc:
			offer.Shards = append(offer.Shards, id)
		case offer.Inc == 0, row.OwnerInc < offer.Inc:
			offer.Inc, offer.Shards = row.OwnerInc, []segue.ShardID{id}
		}
	}

	if stored[0] && s.mirrored(x, s.log.Table.Shards[0].OwnerInc) {
		offer.Shards = append(offer.Shards, 0)
	}
}
