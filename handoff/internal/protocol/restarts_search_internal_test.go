package protocol

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// probe returns what a read of a process would get from its owner: its version, which is 0 if it is absent, or a refusal.
func (s *site) probe(addr segue.Address) (ver uint64, refusal segue.Code) {
	for x := range s.nodes {
		n := &s.nodes[x]
		if n.down || !n.replicas[n.shardOf(addr)].Owns() {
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
		needsReset := addr == victim && s.apart() && s.log.States[0].Lost > 0

		switch {
		case refusal == "" && ver == 0 && !accepted:
			s.fail("R1: %s is empty without an accepted loss", addr)
		case refusal == "" && ver < s.acked[i] && !recorded:
			s.fail("R1: %s is older without a loss record", addr)
		case recorded && s.doubted == [maxProcesses]bool{}:
			s.fail("R2: %s is recorded as lost although a current copy exists", addr)
		case !s.doubted[i] && ((refusal == "" && ver < s.acked[i]) || refusal == segue.ErrProcessLost.Code()):
			s.fail("R2: %s is lost with another process although a current copy exists", addr)
		case !s.destroyed[i] && !accepted && !s.exists(i, nil):
			s.fail("R4: no copy has the last write of %s", addr)
		case refusal != "" && final && !needsReset:
			s.fail("R3: %s is refused for good with %s", addr, refusal)
		}
	}
}

// A trail is the steps that lead to a state, from the last one backwards.
type trail struct {
	step   string
	before *trail
}

func (t *trail) String() string {
	if t == nil {
		return ""
	}

	return t.before.String() + "; " + t.step
}

// exploreRestarts searches breadth first, and returns the first violation with the steps that lead to it.
func exploreRestarts(p *restartPlan) (states int, complete bool, violation string) {
	type path struct {
		*site
		*trail
	}

	seen := map[[sha256.Size]byte]bool{}
	queue := []path{{site: newSite(p)}}

	for ; len(queue) > 0 && len(seen) < cmp.Or(p.bound, maxRestartStates); queue = queue[1:] {
		from := queue[0]
		queue[0] = path{}

		steps := from.progress()
		steps = append(steps, from.operatorSteps(len(steps) == 0)...)

		// A blocked shard waits for an operator to restart its heir.
		from.check(len(steps) == 0 && len(leader.Decide(from.table(), from.evidence()).Blocked) == 0)

		if from.violation != "" {
			return len(seen), false, from.violation + ", after" + from.String()
		}

		for _, step := range append(steps, from.disturbances()...) {
			next := *from.site
			step.do(&next)
			next.noteRestores()
			next.dispose()

			if key := next.key(); !seen[key] || next.violation != "" {
				seen[key] = true
				queue = append(queue, path{&next, &trail{step.name, from.trail}})
			}
		}
	}

	return len(seen), len(queue) == 0, ""
}

// maxRestartStates ends a search that should have been complete.
const maxRestartStates = 1_000_000

// key identifies a state regardless of log indexes.
func (s *site) key() [sha256.Size]byte {
	e := &siteEncoder{b: make([]byte, 0, 1024), accepted: s.log.Table.LossesOf(0).Accepted}
	e.num(int(s.acked[0]), int(s.acked[1]), s.faults, len(s.links), int(s.witness.Node[0]), len(s.proposals), len(s.frames))
	e.flags(s.written, s.followed, s.rewound, s.doubted[0], s.doubted[1], s.destroyed[0], s.destroyed[1])
	s.encodeLog(e)

	for _, cmd := range s.proposals {
		if recovery, ok := cmd.(ownership.Recover); ok {
			e.flags(s.log.Table.Live(recovery.To, recovery.ToInc), recovery.Shard.Epoch == s.log.Table.At(recovery.Shard.Shard).Epoch)
			cmd = ownership.Recover{To: recovery.To, Shard: ownership.ShardEpoch{Shard: recovery.Shard.Shard}}
		}

		e.b = fmt.Append(e.b, cmd.Type(), cmd)
	}

	for i := range s.frames {
		f := &s.frames[i]
		e.num(f.from, f.to, int(f.Kind), int(f.Shard), int(f.Ver), len(f.Names), slices.Index(worldKinds, f.Process))
		e.position(f.Position)
	}

	for x := range s.nodes {
		if s.nodes[x].self.Inc != 0 {
			s.encodeNode(e, x)
			s.encodeStore(e, &s.disks[x], x)
			s.encodeDir(e, x)
		}
	}

	// Only the order of the positions matters.
	sorted := slices.Compact(slices.SortedFunc(slices.Values(e.positions), coverage.Position.Compare))
	for _, p := range e.positions {
		e.num(slices.Index(sorted, p))
	}

	return sha256.Sum256(e.b)
}

type siteEncoder struct {
	encoder

	accepted  uint64 // the index of the last acceptance
	positions []coverage.Position
}

func (e *siteEncoder) position(p coverage.Position) {
	e.flags(p.Known())

	if p.Known() {
		e.positions = append(e.positions, p)
	}
}

func (s *site) encodeLog(e *siteEncoder) {
	t, former := s.log.Table, s.log.FormerMirror

	for x := range s.nodes {
		m := t.Members[nodeID(x)]
		e.flags(m.Fenced, m.Draining, m.Suspended, s.mirroredBy(x, 0, t.Shards[0].OwnerInc) != 0, m.Inc == s.witness.Inc)
	}

	e.flags(former.Partial, former.Resumed, len(s.log.Owners[0]) > 0 && s.log.Owners[0][0] == former.OwnerInc)

	for i := range s.log.States {
		row := &s.log.States[i]
		e.num(int(row.ID), int(row.Owner[0]), int(row.Assigned[0]), int(row.AssignedMirror[0]), cmp.Compare(row.OwnerInc, t.Shards[0].OwnerInc))
		e.num(int(row.Session.ID), int(row.Session.To[0]), int(row.Mirror.Session), int(row.Mirror.Node[0]), int(row.LastOutcome), int(row.Known))
		e.flags(row.Lost > 0, row.OwnerInc == t.Members[row.Owner].Inc, row.SourceServes, row.TargetServes, row.Hold != ownership.Hold{})
		e.flags(t.Live(row.Session.To, row.Session.ToInc))
	}

	summary := t.LossesOf(0)
	e.flags(summary.Unaccepted, summary.Unlisted)

	for _, addr := range worldKinds {
		e.flags(s.ledger(addr))
	}
}

func (s *site) encodeNode(e *siteEncoder, x int) {
	n := &s.nodes[x]
	e.flags(n.restoring, n.stopping, n.withdrawn, n.down, n.gone, n.expired, n.abandoned)

	if t := s.log.Table; t.Live(n.self.Node, n.self.Inc) { // these facts no longer matter once the node is fenced
		e.flags(n.told, n.announced, n.reserved, len(t.Notes) > 0 && notes.Restoring.Of(n.self.Inc).Read(t).Value)
	}

	e.flags(strings.Contains(s.plan.kinds, "r") && s.faults < s.plan.faults && s.restorable(x))
	e.num(len(n.loads))

	for i := range n.loads {
		load := &n.loads[i]
		e.num(int(load.Shard), len(load.Keep), int(load.From.Node[0]))
		e.flags(load.From.Inc == s.disks[x].behind)
	}

	for _, r := range n.replicas {
		e.admission(r)
	}
}

func (s *site) encodeStore(e *siteEncoder, d *siteStore, x int) {
	e.num(int(d.marker))
	e.storedCoverage(&d.disk)
	e.position(d.position)
	e.flags(e.accepted > uint64(d.auditor))

	if owner := s.log.Table.Shards[0].OwnerInc; d.behind != 0 {
		e.flags(d.behind == d.auditor, d.behind == owner, d.behind == s.mirroredBy(x, 0, owner), d.behind == s.nodes[x].self.Inc)
	}

	for _, chain := range d.chains {
		e.num(len(chain))

		for _, entry := range chain {
			e.b = append(e.b, entry...)
		}
	}
}

func (s *site) encodeDir(e *siteEncoder, x int) {
	d, self := &s.dirs[x], s.nodes[x].self.Inc
	e.num(len(d.files), len(d.retained))
	e.flags(slices.Contains(d.attempts, self))

	for _, c := range d.retained {
		e.num(int(c.vers[0]), int(c.vers[1]))
		e.flags(c.Durable, e.accepted > c.Since, c.Listed != 0, e.accepted > c.Listed)
	}

	for i := range d.files {
		f := &d.files[i]
		e.flags(f.inc == self, f.inc == s.witness.Inc, e.accepted > f.since)

		for id := range segue.ShardID(maxShards) {
			current, mirrored := s.inherit(x, id)
			e.flags(current == i, mirrored, f.mirrored[id])
			e.saved(f.shards[id])
			e.saved(f.pending[id])
		}
	}
}

func (e *siteEncoder) saved(shard checkpoint.Shard) {
	e.coverage(shard.Coverage)

	if shard.Coverage == nil {
		return
	}

	e.position(shard.Coverage.Position)
	e.flags(shard.Coverage.Mirror)
	e.num(int(shard.Coverage.Session), len(shard.Processes))

	for _, p := range shard.Processes {
		e.num(int(p.Ver))
		e.b = append(append(e.b, p.Address...), p.Record...)
	}
}

func (e *siteEncoder) admission(r *Replica) {
	e.flags(r == nil)

	if r == nil {
		return
	}

	e.coverage(new(r.stated()))
	e.position(r.position)
	e.num(int(r.role), len(r.losses.unrecorded), len(r.unmovable), len(r.procs))
	e.flags(r.admission.shut, r.admission.awaiting, r.losses.unlisted, r.losses.overtaken, r.disk.complete, r.disk.current)
	e.flags(r.target.whole, r.target.upToDate, r.target.claimed, r.mirror.synced, r.mirror.lost)

	for _, p := range r.sorted() {
		e.num(slices.Index(worldKinds, p.addr), int(p.mode), int(p.ver), int(p.work), len(p.queue), len(p.sent), len(p.held()))
		e.flags(p.exists, p.lost, p.active, p.paired, p.nacked)
	}
}
