package protocol

import (
	"io"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

type siteStep struct {
	name string
	do   func(s *site)
}

// progress returns the steps that the cluster takes by itself, including restarts.
func (s *site) progress() (steps []siteStep) {
	add := func(name string, do func(s *site)) { steps = append(steps, siteStep{name, do}) }

	if len(s.frames) > 0 {
		add(s.frames[0].Kind.String()+" arrives", (*site).deliver)

		if s.plan.three && s.faults == s.plan.faults { // after the last fault, frames arrive first, which limits the search
			return steps
		}
	}

	for i, cmd := range s.proposals {
		add(cmd.Type().String(), func(s *site) {
			s.proposals = slices.Concat(s.proposals[:i], s.proposals[i+1:])
			s.commit(cmd)
		})
	}

	decided := s.leaderSteps(add)

	for x := range s.nodes {
		add := func(name string, do func(s *site)) { add(nodeName(x)+" "+name, do) }

		switch n := &s.nodes[x]; {
		case n.self.Inc == 0:
		case n.down:
			s.absenceSteps(x, add)
		default:
			s.lifeSteps(x, decided, add)
			s.replicaSteps(x, add)
		}
	}

	if rows := s.log.States; s.apart() && rows[0].Owner != rows[1].Owner && !s.followed {
		add("the victim is assigned", func(s *site) { s.assignVictim(rows[1].Owner) })
	}

	return steps
}

func (s *site) assignVictim(to segue.NodeID) {
	s.followed = true
	s.commit(ownership.Assign{Moves: []ownership.Move{{Shard: victimShard, To: to}}})
	s.commit(ownership.Unhold{Shards: []segue.ShardID{victimShard}})
}

// operatorSteps returns the steps that an operator may take. The argument stuck is true if the cluster can take no step by itself.
func (s *site) operatorSteps(stuck bool) (steps []siteStep) {
	t := s.log.Table
	if len(t.Unaccepted()) > 0 && t.Shards[0].Session.ID == 0 && (stuck || !s.plan.three) {
		steps = append(steps, siteStep{"the losses are accepted", (*site).accept})
	}

	for x := range s.nodes {
		if stuck && t.Awaited(nodeID(x)) {
			steps = append(steps, siteStep{nodeName(x) + " is given up", func(s *site) {
				if s.doubted == [maxProcesses]bool{} {
					s.fail("R3: the shard waits for an empty disk although a current copy exists")
				}

				s.abandon(x)
			}})
		}
	}

	return steps
}

// absenceSteps adds the steps of a node that is down. Each takes seconds, so with three nodes they wait until no frame or
// proposal is in flight. A bystander is never suspended or expired, because that would change no decision.
func (s *site) absenceSteps(x int, add func(name string, do func(s *site))) {
	n := &s.nodes[x]
	if s.plan.three && len(s.frames)+len(s.proposals) > 0 {
		return
	}

	if !n.gone && s.mayRejoin(x) {
		add("restarts", func(s *site) { s.restart(x) })
	}

	if s.bystander(x) {
		return
	}

	if s.plan.three && s.log.Table.Serves(n.self.Node, n.self.Inc) {
		add("is suspended", func(s *site) { s.commit(ownership.Suspend{Node: n.self.Node, Inc: n.self.Inc}) })
	}

	if !n.expired {
		add("expires", func(s *site) { s.expire(x) })
	}
}

// bystander reports whether a node beyond the first two has neither a part in the shard nor a copy.
func (s *site) bystander(x int) bool {
	return x >= nodeC && !membership.Needed(s.log.Table, nodeID(x)) && s.log.FormerMirror.Node != nodeID(x) &&
		len(s.dirs[x].files)+len(s.dirs[x].retained) == 0 && s.disks[x].marker == MarkerAbsent
}

// lifeSteps adds the steps of a node's start and stop.
func (s *site) lifeSteps(x int, decided bool, add func(name string, do func(s *site))) {
	n := &s.nodes[x]

	// A restore also ends if it stalls.
	if n.restoring && !n.withdrawn && (!decided || len(s.dirs[x].pending()) == 0) {
		add("ends its restore", func(s *site) { s.endRestore(x) })
	}

	if n.stopping && !n.withdrawn {
		add("withdraws", func(s *site) { s.nodes[x].withdrawn = true })
	}

	if n.withdrawn && !n.told {
		add("is known to have withdrawn", func(s *site) { s.tell(x) })
	}

	if n.withdrawn {
		add("saves and exits", func(s *site) { s.stop(x) })
	}

	if s.hasLeftover(x) {
		add("clears its store", func(s *site) { s.store(x, []Write{{Op: WriteClear, Keep: s.nodes[x].replicas[0].apartProcesses()}}) })
	}
}

func (s *site) replicaSteps(x int, add func(name string, do func(s *site))) {
	n := &s.nodes[x]

	if len(n.loads) > 0 {
		add("loads", func(s *site) { s.finishLoad(x) })
	}

	for _, r := range n.replicas {
		if r == nil {
			continue
		}

		id := r.cfg.Shard

		if _, pending := r.Unrecorded(); pending {
			add("reports a loss", func(s *site) { s.report(x, id) })
		}

		if s.mayOpen(x, r) {
			add("opens a session", func(s *site) { s.open(x, id) })
		}

		for _, p := range r.sorted() {
			if r.role == Flipping && len(s.frames) == 0 && p.mode == Local && !p.paired && r.fits(p) && p.turn == 0 {
				add("cuts over "+p.addr.String(), func(s *site) { s.on(x, id, func(r *Replica, _ Moment, out *Effects) { r.Flip(p.addr, out) }) })

				break
			}
		}

		if r.Owns() && !r.admission.shut && !r.accounted() { // a call to an absent process would cause this audit
			add("counts its processes", func(s *site) { s.on(x, id, func(r *Replica, _ Moment, out *Effects) { r.audit(out) }) })
		}
	}
}

// hasSessionLeft reports whether a shard may have another session. It gets one, and a second for a swap or a repair.
func (s *site) hasSessionLeft(last segue.SessionID) bool {
	return last == 0 || ((s.plan.swap || s.plan.repairs) && len(s.links) < 2)
}

func (s *site) mayOpen(x int, r *Replica) bool {
	to, pair := r.Destination()
	if to.Inc == 0 || !s.hasSessionLeft(r.view.LastSession) || (r.Mirrored() && (pair || !r.mirror.inSync())) {
		return false
	}

	target := &s.nodes[indexOf(to.Node)]

	return s.nodes[x].moment().Lease && target.self == to && target.moment().Lease && !target.stopping
}

// disturbances returns the faults, and the one write.
func (s *site) disturbances() (steps []siteStep) {
	fault := func(kind string, possible bool, name string, do func(s *site)) {
		if possible && s.plan.allows(s.faults, kind) {
			steps = append(steps, siteStep{name, func(s *site) {
				s.faults++
				do(s)
			}})
		}
	}

	for x := range s.nodes {
		n := &s.nodes[x]

		if s.faults < s.plan.faults && n.self.Inc != 0 && !n.gone && !s.bystander(x) {
			s.faultsOf(x, func(kind string, possible bool, name string, do func(s *site)) {
				fault(kind, possible, nodeName(x)+" "+name, do)
			})
		}

		due := s.plan.writes && !s.written && (s.faults == 0 || s.plan.three) && len(s.frames) == 0
		if due && n.moment().Lease && n.replicas[n.shardOf(victim)].Owns() {
			steps = append(steps, siteStep{"a client writes", func(s *site) {
				s.written = true
				s.write(x, victim, 4)
			}})
		}
	}

	if s.faults < s.plan.faults {
		s.faultsOfAll(fault)
	}

	return steps
}

type faultAdder func(kind string, possible bool, name string, do func(s *site))

func (s *site) faultsOf(x int, fault faultAdder) {
	n := &s.nodes[x]
	idle := n.down && len(s.proposals) == 0 // an operator is slower than a proposal

	fault("s", !n.down, "STOPS without a drain", func(s *site) { s.stop(x) })
	fault("p", !n.down && !n.stopping, "STOPS", func(s *site) { s.drain(x) })
	fault("c", !n.down, "CRASHES", func(s *site) { s.crash(x) })
	fault("c", !n.down && n.told && s.plan.storage == ownership.StorageNone, "CRASHES after it has saved", func(s *site) {
		s.stop(x)
		s.nodes[x].announced = false
	})
	fault("f", n.down && !n.abandoned, "is FORCED to leave", func(s *site) { s.abandon(x) })
	fault("e", idle, "has an EMPTY disk", func(s *site) { s.emptyDisk(x) })
	fault("r", idle && s.restorable(x), "has its disk RESTORED", func(s *site) { s.restoreDisk(x) })
	fault("d", n.down, "LOSES the saved victim", func(s *site) { s.dropSaved(x) })
	fault("m", !n.down && n.has(victim), "DROPS the victim", func(s *site) { s.drop(x) })
	fault("w", n.down && s.log.States[0].OwnerInc == n.self.Inc, "has its store REWOUND", (*site).rewind)
}

func (s *site) faultsOfAll(fault faultAdder) {
	each := func(do func(s *site, x int)) func(*site) {
		return func(s *site) {
			for x := range s.nodes {
				if !s.nodes[x].down {
					do(s, x)
				}
			}
		}
	}

	fault("a", true, "ALL STOP", each((*site).drain))
	fault("o", true, "the POWER FAILS", func(s *site) {
		proposals := s.proposals
		each((*site).exit)(s)
		s.proposals = proposals // all nodes fail at once, so none makes a proposal about another's exit

		if s.plan.storage == ownership.StorageNone {
			s.assessDamage()
		}
	})
}

func (s *site) deliver() {
	f := s.frames[0]
	s.frames = s.frames[1:]
	f.Table = cloneTable(f.Table)
	s.on(f.to, f.Shard, func(r *Replica, at Moment, out *Effects) { r.Frame(&f.Frame, at, out) })
}

func (s *site) open(x int, id segue.ShardID) {
	r := s.nodes[x].replicas[id]
	from := s.nodes[x].self
	to, pair := r.Destination()
	session := view.Session{ID: segue.SessionID(len(s.links) + 1), From: from, To: to, Pair: pair, Bake: r.view.Bake && !pair}
	s.links = append(slices.Clip(s.links), session)

	s.on(x, id, func(r *Replica, _ Moment, _ *Effects) { r.Move(session) })
	s.commit(ownership.Open{
		Session: session.ID, From: from.Node, FromInc: from.Inc, To: to.Node, ToInc: to.Inc, Pair: pair, Bake: session.Bake,
		Shards: []ownership.ShardEpoch{{Shard: id, Epoch: s.log.Table.At(id).Epoch}},
	})
}

// report records the oldest unrecorded loss of a replica.
func (s *site) report(x int, id segue.ShardID) {
	loss, _ := s.nodes[x].replicas[id].Unrecorded()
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
	s.on(x, id, (*Replica).Recorded)
}

func (s *site) accept() {
	s.commit(ownership.AcceptLosses{Shards: []segue.ShardID{0}, Seen: s.log.Table.Index})
}

// drop removes the victim from the memory of a node, as a bug would.
func (s *site) drop(x int) {
	s.damageAll()
	s.on(x, s.nodes[x].shardOf(victim), func(r *Replica, _ Moment, _ *Effects) { r.remove(victim) })
}

func (s *site) drain(x int) {
	n := &s.nodes[x]
	n.stopping = true
	s.commit(ownership.Drain{Node: n.self.Node, Inc: n.self.Inc, On: true})

	if s.bystander(x) {
		s.exit(x)
	}
}

// stop saves the copies of a node and ends it. A transfer to it that the leader has just decided may arrive later.
func (s *site) stop(x int) {
	n := &s.nodes[x]

	for _, cmd := range leader.Decide(s.table(), s.evidence()).Transfers {
		if recovery, ok := cmd.(ownership.Recover); ok && recovery.To == n.self.Node {
			s.propose(cmd)
		}
	}

	if s.plan.storage == ownership.StorageNone {
		s.cut(x)
	}

	n.down, n.announced = true, len(s.dirs[x].files) > 0 || s.plan.storage == ownership.StorageLocal

	if s.plan.bug != bugLateFrames || !n.replicas[0].role.target() {
		s.exit(x)
	}
}

func (s *site) crash(x int) {
	s.exit(x)

	if s.plan.storage == ownership.StorageNone {
		s.assessDamage()
	}
}

func (s *site) exit(x int) {
	n := &s.nodes[x]
	*n = siteNode{self: n.self, down: true, told: n.told, announced: n.announced}
	s.frames = slices.DeleteFunc(slices.Clone(s.frames), func(f siteFrame) bool { return f.from == x || f.to == x })

	for _, link := range s.links {
		if link.From != n.self && link.To != n.self {
			continue
		}

		y, linked := s.partner(x, link.ID)

		for _, r := range s.nodes[y].replicas {
			if linked && r != nil && (r.session.ID == link.ID || r.mirror.link == link.ID) {
				s.on(y, r.cfg.Shard, func(r *Replica, _ Moment, out *Effects) { r.Unlinked(link.ID, io.EOF, out) })
			}
		}
	}
}

func (s *site) restart(x int) {
	if s.nodes[x].replicas[0] != nil {
		s.exit(x)
	}

	s.prepareJoin(x)
	s.join(x)
}

func (s *site) join(x int) {
	s.commit(ownership.Join{
		Node: nodeID(x), Start: s.plan.storage.Tag(s.log.Table.Index << 3), Name: nodeName(x), Release: "1",
		MaxLevel: ownership.MaxLevel, Hosting: true, Durable: true,
	})

	n := &s.nodes[x]
	*n = siteNode{self: view.Peer{Node: nodeID(x), Inc: s.log.Table.Members[nodeID(x)].Inc}}
	n.replicas[0] = s.newReplica(x, 0)
	s.beginRestore(x)
}
