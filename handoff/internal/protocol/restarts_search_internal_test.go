package protocol

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/internal/coverage"
)

// probe returns what a read of a process would get from its owner: its version, which is 0 if it is absent, or a refusal.
func (s *site) probe(addr segue.Address) (ver uint64, refusal segue.Code) {
	for x := range s.nodes {
		n := &s.nodes[x]
		if n.down || !n.replicas[n.shardOf(addr)].owner() {
			continue
		}

		var out Effects

		cloneReplica(n.replicas[n.shardOf(addr)]).Request(addr, &record.Request{}, 1, n.moment(), &out)

		for i := range out {
			switch e := &out[i]; {
			case e.Kind == EffectRun && e.Exists:
				return e.Ver, ""
			case e.Kind == EffectRun && e.Timer == "", e.Refusal == segue.ErrNotFound.Code():
				return 0, ""
			case e.Kind == EffectRefuse:
				return 0, e.Refusal
			}
		}
	}

	return 0, segue.ErrRetry.Code()
}

// ledger reports whether a loss record covers a process, and whether an accepted one does.
func (s *site) ledger(addr segue.Address) (recorded, accepted bool) {
	for _, l := range s.log.Table.Losses {
		if len(l.Names) == 0 || coverage.Unlisted(l.Names) || slices.Contains(l.Names, addr.String()) {
			recorded, accepted = true, accepted || l.Accepted != 0
		}
	}

	return recorded, accepted
}

// check tests the invariants. In a final state, all nodes run and all losses are accepted.
func (s *site) check(final bool) {
	for i, addr := range worldKinds {
		ver, refusal := s.probe(addr)
		recorded, accepted := s.ledger(addr)
		needsReset := addr == victim && len(s.log.States) > 1 && s.log.States[0].Lost > 0

		switch {
		case refusal == "" && ver == 0 && !accepted:
			s.fail("R1: %s is empty without an accepted loss", addr)
		case refusal == "" && ver < s.acked[i] && !recorded:
			s.fail("R1: %s is older without a loss record", addr)
		case recorded && !s.excused:
			s.fail("R2: %s is recorded as lost although a complete copy exists", addr)
		case refusal != "" && final && !needsReset:
			s.fail("R3: %s is refused for good with %s", addr, refusal)
		}
	}
}

// exploreRestarts searches breadth first, and returns the first violation with the steps that lead to it.
func exploreRestarts(p *restartPlan) (states int, violation string) {
	type path struct {
		*site

		trace string
	}

	seen := map[[sha256.Size]byte]bool{}

	for queue := []path{{site: newSite(p)}}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		steps := from.progress()

		if t := from.log.Table; len(t.Unaccepted()) > 0 && t.Shards[0].Session.ID == 0 {
			steps = append(steps, siteStep{"the losses are accepted", (*site).accept})
		}

		// A blocked shard waits for an operator to restart its heir.
		from.check(len(steps) == 0 && len(leader.Decide(from.log.Table, from.evidence()).Blocked) == 0)

		if from.violation != "" {
			return len(seen), from.violation + ", after" + from.trace
		}

		for _, step := range append(steps, from.disturbances()...) {
			next := *from.site
			step.do(&next)

			if key := next.key(); !seen[key] {
				seen[key] = true
				queue = append(queue, path{&next, from.trace + "; " + step.name})
			}
		}
	}

	return len(seen), ""
}

// key identifies a state regardless of log indexes.
func (s *site) key() [sha256.Size]byte {
	e := &encoder{b: fmt.Append(make([]byte, 0, 512), s.siteFacts, s.proposals)}
	s.encodeLog(e)

	for i := range s.frames {
		f := &s.frames[i]
		e.num(f.to, int(f.Kind), int(f.Shard), int(f.Ver), len(f.Names), slices.Index(worldKinds, f.Process))
	}

	for x := range s.nodes {
		n, d := &s.nodes[x], &s.disks[x]
		e.flags(n.down, n.stopped, n.expired, n.abandoned)
		e.num(int(d.marker), len(n.loads))
		e.storedCoverage(d)

		for i := range n.loads {
			e.num(int(n.loads[i].Shard), len(n.loads[i].Keep), int(n.loads[i].From.Node[0]))
		}

		for _, chain := range d.chains {
			e.num(len(chain))
			e.b = append(e.b, slices.Concat(chain...)...)
		}

		for id, r := range n.replicas {
			e.saved(n.file[segue.ShardID(id)])
			e.saved(n.pending[segue.ShardID(id)])
			e.admission(r)
		}
	}

	return sha256.Sum256(e.b)
}

func (s *site) encodeLog(e *encoder) {
	t := s.log.Table

	for x := range s.nodes {
		m := t.Members[nodeID(x)]
		e.flags(m.Fenced, m.Draining, m.Suspended, s.mirrored(x, t.Shards[0].OwnerInc), s.log.FormerMirror.Partial)
	}

	for i := range s.log.States {
		row := &s.log.States[i]
		e.num(int(row.ID), int(row.Owner[0]), int(row.Assigned[0]), int(row.AssignedMirror[0]), cmp.Compare(row.OwnerInc, t.Shards[0].OwnerInc))
		e.num(int(row.Session.ID), int(row.Mirror.Session), int(row.LastOutcome), int(row.Known))
		e.flags(row.Lost > 0, row.OwnerInc == t.Members[row.Owner].Inc, row.SourceServes, row.TargetServes, row.Hold != ownership.Hold{})
	}

	summary := t.LossesOf(0)
	e.flags(summary.Unaccepted, summary.Unlisted)

	for _, addr := range worldKinds {
		e.flags(s.ledger(addr))
	}
}

func (e *encoder) saved(shard checkpoint.Shard) {
	e.coverage(shard.Coverage)

	for _, p := range shard.Processes {
		e.num(int(p.Ver))
		e.b = append(append(e.b, p.Address...), p.Record...)
	}
}

func (e *encoder) admission(r *Replica) {
	e.flags(r == nil)

	if r == nil {
		return
	}

	e.coverage(new(r.stated()))
	e.num(int(r.role), len(r.losses.unrecorded), len(r.unmovable), len(r.procs))
	e.flags(r.gate.shut, r.gate.awaiting, r.losses.unlisted, r.losses.overtaken, r.disk.complete, r.disk.current)
	e.flags(r.target.whole, r.target.upToDate, r.target.claimed)

	for _, p := range r.sorted() {
		e.num(slices.Index(worldKinds, p.addr), int(p.mode), int(p.ver), int(p.work), len(p.queue), len(p.sent), len(p.held()))
		e.flags(p.exists, p.lost, p.active, p.paired, p.nacked)
	}
}
