package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// The search over restarts has two or three nodes, one shard and two processes, whose state is their version. A running
// node applies the log, syncs its writes and ends its turns at once, because the other searches vary those.

// victim is the process that is written, quarantined and dropped.
var victim = worldKinds[1]

const (
	victimShard segue.ShardID = 1

	newNode  = 3 // joins in place of a node whose disk is empty
	maxNodes = 4
)

type restartPlan struct {
	storage ownership.Storage
	pair    bool // B becomes the mirror instead of the owner
	misfit  bool // the victim is quarantined, and follows its shard later
	rejects bool // the target, not the source, finds the victim unfit

	// With three nodes, the first session has ended before the search begins.
	three   bool
	swap    bool // the shard is assigned to its mirror
	repairs bool // a shard that has lost its mirror gets another
	strays  bool // the quarantined victim is assigned to C

	writes bool // a client writes once: with two nodes before the first fault, with three at any time
	faults int
	kinds  string // the kinds of faults, one space-separated group for each; see site.faultsOf and site.faultsOfAll
	bug    bug

	bound int // ends a search that is known to be partial; 0 requires a complete one
}

// allows reports whether the n-th fault, counted from 0, may be of a kind.
func (p *restartPlan) allows(n int, kind string) bool {
	kinds := p.kinds

	for range n {
		if _, later, found := strings.Cut(kinds, " "); found {
			kinds = later
		}
	}

	kinds, _, _ = strings.Cut(kinds, " ")

	return n < p.faults && strings.Contains(kinds, kind)
}

// A bug is an earlier fault of the driver, the node or the leader, which the search must find.
type bug string

const (
	bugLateFrames      bug = "a target acknowledges processes after its checkpoint"
	bugRegroupOnce     bug = "a checkpoint is regrouped only at the start"
	bugPartialMirror   bug = "a former mirror counts as complete after a quarantine"
	bugTornCheckpoint  bug = "the log is applied during a checkpoint"
	bugNoRoster        bug = "a checkpoint omits the roster"
	bugReportApart     bug = "a loss is reported under the quarantine's ID"
	bugLocalRefusal    bug = "only the reporter of a loss refuses absent processes"
	bugNoCensus        bug = "a store has no census"
	bugNoMirrors       bug = "a checkpoint omits the mirrors"
	bugStoppingHeir    bug = "a stopping node takes over"
	bugDeadHeir        bug = "a lease counts as a sign of life"
	bugByRole          bug = "the owner's disk wins whatever its position"
	bugUnnotedRestore  bug = "a node that dies in its restore is not awaited"
	bugOwnersOnly      bug = "only owners are awaited"
	bugResumeVoids     bug = "the abort of a handoff voids the former mirrors"
	bugProcessUnproven bug = "a stored quarantined process is replaced without a proof"
	bugNoProof         bug = "a copy is deleted once its shard has an owner"
)

// A site is one state of the search over restarts. It shares replicas, maps and slices with earlier states.
type site struct {
	siteFacts

	plan *restartPlan
	log  *leader.Log

	nodes     [maxNodes]siteNode
	disks     [maxNodes]siteStore
	dirs      [maxNodes]siteDir
	snapshots *[maxNodes]siteStore // the disks before the last write of site.prepare
	links     []view.Session       // by ID, from 1
	frames    []siteFrame
	proposals []ownership.Command

	// witness is the incarnation whose copy the leader can know to be current beside the owner's. Unlike the state
	// machine's former mirror, it follows from what the nodes really did.
	witness view.Peer

	surrendered *[]keptCopy // the copies that a replica surrenders while it handles an event
	violation   string
}

type siteFacts struct {
	acked    [maxProcesses]uint64 // the last acknowledged version of each process
	faults   int
	written  bool
	followed bool // the victim was assigned to its shard's owner
	rewound  bool // the next load of the victim finds that the shared store went back in time

	doubted   [maxProcesses]bool // a fault has destroyed the last copy that was provably current
	destroyed [maxProcesses]bool // a fault has destroyed the last copy
}

type siteNode struct {
	nodeFacts

	self     view.Peer // zero if it has never joined
	replicas [maxShards]*Replica
	loads    []Write
}

type nodeFacts struct {
	restoring bool // it neither serves nor receives a shard

	stopping  bool // it drains
	withdrawn bool // it has stopped serving, and is about to save its copies
	told      bool // the leader knows of the withdrawal

	down      bool
	announced bool // the leader learns of its saved copies before it fences it
	gone      bool // its disk is empty, so it never returns

	expired, reserved, abandoned bool
}

type siteFrame struct {
	frame.Frame

	from, to int
}

func newSite(p *restartPlan) *site {
	s := &site{plan: p, log: &leader.Log{}, surrendered: new([]keptCopy)}
	for x := range s.nodes {
		s.nodes[x].down = true
	}

	s.commit(ownership.Genesis{Cluster: "c", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 2})
	s.join(nodeA)
	s.join(nodeB)

	if p.three {
		s.join(nodeC)
	}

	s.commit(ownership.SetLevel{Level: ownership.MaxLevel})
	s.commit(ownership.Place{Shards: []segue.ShardID{0}, Node: nodeID(nodeA), Inc: s.nodes[nodeA].self.Inc})

	for len(s.nodes[nodeA].loads) > 0 {
		s.finishLoad(nodeA)
	}

	for _, addr := range worldKinds {
		s.write(nodeA, addr, 1)
	}

	s.write(nodeA, victim, 2)

	if moves := []ownership.Move{{To: nodeID(nodeB)}}; p.pair {
		s.commit(ownership.AssignMirror{Moves: moves})
	} else {
		s.commit(ownership.Assign{Moves: moves})
	}

	if p.three {
		s.prepare()
	}

	return s
}

// prepare ends the first session, takes a snapshot of each disk, and outdates those by a write.
func (s *site) prepare() {
	s.rest()
	s.snapshots = new(s.disks)
	s.write(nodeA, victim, 3)
	s.rest()

	if row := s.log.Table.Shards[0]; row.Mirror.Node != nodeID(nodeB) || s.acked[1] < 3 || s.plan.misfit != s.apart() {
		s.fail("the start is not as planned: %+v, versions %d", row, s.acked)
	}

	if s.plan.swap {
		s.commit(ownership.Assign{Moves: []ownership.Move{{To: nodeID(nodeB)}}})
	}

	if s.plan.strays {
		s.assignVictim(nodeID(nodeC))
	}
}

// rest takes the steps that need no choice, until none is left.
func (s *site) rest() {
	for steps := s.progress(); len(steps) > 0; steps = s.progress() {
		steps[0].do(s)
	}
}

// indexOf reverses nodeID.
func indexOf(node segue.NodeID) int { return int(node[0]) - 1 }

// apart reports whether the log has the victim in quarantine.
func (s *site) apart() bool { return len(s.log.States) > 1 }

func (s *site) fail(format string, args ...any) {
	s.violation = cmp.Or(s.violation, fmt.Sprintf(format, args...))
}

func (s *site) newReplica(x int, id segue.ShardID) *Replica {
	r := NewReplica(ReplicaConfig{
		Shard: id, Apart: id != 0, Self: s.nodes[x].self, Limits: func(string) *record.Limits { return &worldLimits },
		Storage:   (&plan{storage: s.plan.storage, covers: s.plan.bug != bugNoCensus}).store(x),
		Surrender: surrenderTo(s.surrendered),
	})
	r.ConfirmLosses()

	return r
}

func (n *siteNode) moment() Moment { return Moment{Lease: !n.down && !n.restoring && !n.withdrawn} }

// shardOf returns the ID of the replica that has a process.
func (n *siteNode) shardOf(addr segue.Address) segue.ShardID {
	if n.replicas[0].quarantined[addr] {
		return victimShard
	}

	return 0
}

func (n *siteNode) has(addr segue.Address) bool {
	p := n.replicas[n.shardOf(addr)].procs[addr]

	return p != nil && p.exists
}

// on gives an event to a replica, and carries out its writes and effects.
func (s *site) on(x int, id segue.ShardID, event func(r *Replica, at Moment, out *Effects)) {
	var out Effects

	r := cloneReplica(s.nodes[x].replicas[id])
	s.nodes[x].replicas[id] = r
	event(r, s.nodes[x].moment(), &out)
	skipComparison(r, &out)

	for i := 0; ; i++ {
		s.store(x, r.TakeWrites())

		if i == len(out) {
			break
		}

		s.carryOut(x, r, new(out[i]), &out)
	}

	if s.plan.storage == ownership.StorageNone { // a store keeps its copy instead
		s.retain(x, *s.surrendered...)
	}

	*s.surrendered = nil
}

func (s *site) carryOut(x int, r *Replica, e *Effect, out *Effects) {
	id, at := r.cfg.Shard, s.nodes[x].moment()

	unfit := ""
	if s.plan.misfit && e.Process == victim && id == 0 && r.view.Session.ID == 1 && s.plan.rejects == r.role.target() {
		unfit = "unfit"
	}

	switch e.Kind { //nolint:exhaustive // this host keeps no state
	case EffectRun:
		res := Ran{Exists: e.Exists, Record: sealedAs(e.Ver, e.Exists, r.procs[e.Process].lost)}
		if e.Request.N != 0 {
			res = Ran{Exists: true, Record: sealedAs(e.Ver+1, true, false)}
			res.Reply.Body.Bytes = []byte{byte(e.Ver + 1)}
		}

		r.Ran(e.Process, e.Turn, &res, at, out)
	case EffectFreeze:
		r.Frozen(e.Process, e.Turn, sealedAs(e.Ver, e.Exists, e.Lost), unfit, at, out)
	case EffectActivate:
		codec := record.CodecMsgpack
		if e.Record.Bytes != nil {
			codec = opened(e.Record).Opened.Codec
		}

		r.Activated(e.Process, e.Turn, Activated{Exists: codec == record.CodecMsgpack, Lost: codec == record.CodecLost, Failed: unfit}, at, out)
	case EffectReply:
		s.acked[e.Ticket-1] = uint64(e.Reply.Body.Bytes[0])
	case EffectSend:
		if to, linked := s.partner(x, e.Frame.Session); linked {
			s.frames = append(slices.Clip(s.frames), siteFrame{*e.Frame, x, to})
		}
	case EffectAbort:
		s.propose(ownership.Abort{Session: e.Session, Shards: []segue.ShardID{id}})
	case EffectCommit:
		s.propose(ownership.Commit{Session: e.Session, Shards: []ownership.Tally{{Shard: id}}})
	case EffectQuarantine:
		s.propose(ownership.Quarantine{Session: e.Session, Process: e.Process.String(), Reason: "unfit"})
	case EffectOutOfSync:
		s.propose(ownership.OutOfSync{Session: r.view.MirrorSession, Shards: []segue.ShardID{id}})
	}
}

// partner returns the other end of a node's session, and whether that incarnation still reads frames.
func (s *site) partner(x int, id segue.SessionID) (y int, linked bool) {
	other := s.links[id-1].To
	if other.Node == nodeID(x) {
		other = s.links[id-1].From
	}

	y = indexOf(other.Node)

	return y, s.nodes[y].self == other && s.nodes[y].replicas[0] != nil
}

// sealedAs returns a record whose only byte is its codec.
func sealedAs(ver uint64, exists, lost bool) record.Sealed {
	codec := record.CodecNone
	if lost {
		codec = record.CodecLost
	} else if exists {
		codec = record.CodecMsgpack
	}

	return encode([]byte{byte(codec)}, ver)
}

func opened(s record.Sealed) record.Sealed {
	s.Opened = &record.Record{Codec: record.Codec(decode(s)[0])}

	return s
}

func (s *site) write(x int, addr segue.Address, n uint64) {
	req := &record.Request{Client: record.ClientID{record.ClientLane, 1}, N: n, Base: n}

	s.on(x, s.nodes[x].shardOf(addr), func(r *Replica, at Moment, out *Effects) {
		r.Request(addr, req, Ticket(1+slices.Index(worldKinds, addr)), at, out)
	})
}

func (s *site) propose(cmd ownership.Command) { s.proposals = append(slices.Clip(s.proposals), cmd) }

// commit appends the commands that the table does not refuse.
func (s *site) commit(cmds ...ownership.Command) {
	for _, cmd := range cmds {
		if notes.Carries(cmd) && s.plan.bug == bugResumeVoids {
			continue
		}

		before, next := s.log, s.log.Append(cmd)
		if next.Err != nil && !notes.Carries(cmd) {
			continue
		}

		s.log = next
		s.followWitness(cmd, before.Table)

		for x := range s.nodes {
			s.follow(x)
		}
	}
}

// follow passes the log's last entry to the replicas of a node, as the restorer and the driver do.
func (s *site) follow(x int) {
	n := &s.nodes[x]
	if n.down {
		return
	}

	if s.plan.bug != bugRegroupOnce {
		s.regroup(x)
	}

	s.dropStaleMirrors(x)

	apart, was := s.apart(), n.shardOf(victim) != 0
	if apart && !was {
		n.replicas[victimShard] = s.newReplica(x, victimShard)
		s.on(x, 0, func(r *Replica, _ Moment, out *Effects) { r.Isolate(victim, n.replicas[victimShard], out) })
	}

	for i := range s.log.States {
		s.apply(x, &s.log.States[i])
	}

	if was && !apart {
		var p *Detached

		s.apply(x, new(shardstate.Of(s.log.Table, victimShard)))
		s.on(x, victimShard, func(r *Replica, _ Moment, out *Effects) { p = r.Dissolve(victim, out) })
		s.on(x, 0, func(r *Replica, at Moment, out *Effects) {
			r.InheritLosses(n.replicas[victimShard], out)
			r.Rejoin(victim, p, at, out)
		})
	}
}

func (s *site) apply(x int, row *shardstate.ShardState) {
	n := &s.nodes[x]

	v := shardstate.ViewOf(row, s.log.Table.Index, n.self)
	if s.plan.bug == bugLocalRefusal {
		v.Lossy = v.Lost > 0
	}

	saved := s.resolve(x, row.ID, v.Owner)
	if saved == nil && unconcerned(n.replicas[row.ID], v) {
		return
	}

	s.on(x, row.ID, func(r *Replica, at Moment, out *Effects) { r.Restore(v, saved, at, out) })
}

// unconcerned reports whether an entry leaves a replica's view as it is. The driver does not get such an entry.
func unconcerned(r *Replica, v view.View) bool {
	v.Index = r.view.Index

	return v == r.view
}
