package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/internal/shardstate"
	"github.com/segue-cluster/segue/internal/view"
)

// The search over restarts has two nodes, one shard and two processes, whose state is their version. A running node
// applies the log, syncs its writes and ends its turns at once, because the other searches vary those.

// victim is the process that is written, quarantined and dropped.
var victim = worldKinds[1]

const victimShard segue.ShardID = 1

type restartPlan struct {
	storage ownership.Storage
	pair    bool // B becomes the mirror instead of the owner
	misfit  bool // the victim is quarantined, and follows its shard later
	rejects bool // it is the target that finds it unfit
	writes  bool // a client writes at any time before the first fault
	faults  int
	kinds   string // s stop, c crash, f force-leave, w rewind, d a saved process is dropped, m one in memory
	bug     bug
}

// A bug is an earlier fault of the driver or the node, which the search must find.
type bug string

const (
	bugLateFrames     bug = "a target acknowledges processes after its checkpoint"
	bugRegroupOnce    bug = "a checkpoint is regrouped only at the start"
	bugPartialMirror  bug = "a former mirror counts as complete after a quarantine"
	bugTornCheckpoint bug = "the log is applied during a checkpoint"
	bugNoRoster       bug = "a checkpoint omits the roster"
	bugReportApart    bug = "a loss is reported under the quarantine's ID"
	bugLocalRefusal   bug = "only the reporter of a loss refuses absent processes"
	bugNoCensus       bug = "a store has no census"
)

// A site is one state of that search. It shares replicas, maps and slices with earlier states.
type site struct {
	siteFacts

	plan *restartPlan
	log  *leader.Log

	nodes     [2]siteNode
	disks     [2]disk
	frames    []siteFrame
	proposals []ownership.Command

	violation string
}

type siteFacts struct {
	acked    [maxProcesses]uint64 // versions
	sessions segue.SessionID
	faults   int
	written  bool
	followed bool // the victim was assigned to its shard's owner
	rewound  bool // the next load of the victim finds that the store went back in time
	excused  bool // a fault may have destroyed the last copy of a process
}

type siteNode struct {
	self     view.Peer
	replicas [maxShards]*Replica
	loads    []Write

	// A checkpoint stays in file until no shard is pending. The node has no lease meanwhile.
	file, pending map[segue.ShardID]checkpoint.Shard

	down, stopped, expired, abandoned bool
}

type siteFrame struct {
	frame.Frame

	to int
}

func newSite(p *restartPlan) *site {
	s := &site{plan: p, log: &leader.Log{}, nodes: [2]siteNode{{down: true}, {down: true}}}
	s.commit(ownership.Genesis{Cluster: "c", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 2})
	s.join(nodeA)
	s.join(nodeB)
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

	return s
}

func (s *site) fail(format string, args ...any) {
	s.violation = cmp.Or(s.violation, fmt.Sprintf(format, args...))
}

func (s *site) newReplica(x int, id segue.ShardID) *Replica {
	r := NewReplica(ReplicaConfig{
		Shard: id, Apart: id != 0, Self: s.nodes[x].self, Limits: func(string) *record.Limits { return &worldLimits },
		Storage: (&plan{storage: s.plan.storage, covers: s.plan.bug != bugNoCensus}).store(x),
	})
	ConfirmLosses(r)

	return r
}

func (n *siteNode) moment() Moment { return Moment{Lease: !n.down && n.file == nil} }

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

	for i := 0; ; i++ {
		s.store(x, TakeWrites(r))

		if i == len(out) {
			return
		}

		s.carryOut(x, r, new(out[i]), &out)
	}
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
		if to := &s.nodes[1-x]; to.replicas[0] != nil && (to.self == r.session.From || to.self == r.session.To) {
			s.frames = append(slices.Clip(s.frames), siteFrame{*e.Frame, 1 - x})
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

// sealedAs returns a record that consists of its codec.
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
		if next := s.log.Append(cmd); next.Err == nil {
			s.log = next
			s.follow(nodeA)
			s.follow(nodeB)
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

	apart, was := len(s.log.States) > 1, n.shardOf(victim) != 0
	if apart && !was {
		n.replicas[victimShard] = s.newReplica(x, victimShard)
		s.on(x, 0, func(r *Replica, _ Moment, out *Effects) { Isolate(r, victim, n.replicas[victimShard], out) })
	}

	for i := range s.log.States {
		s.apply(x, &s.log.States[i])
	}

	if was && !apart {
		var p *Detached

		s.apply(x, new(shardstate.Of(s.log.Table, victimShard)))
		s.on(x, victimShard, func(r *Replica, _ Moment, out *Effects) { p = Dissolve(r, victim, out) })
		s.on(x, 0, func(r *Replica, at Moment, out *Effects) {
			InheritLosses(r, n.replicas[victimShard], out)
			Rejoin(r, victim, p, at, out)
		})
	}

	if !slices.ContainsFunc(s.log.States, func(row shardstate.ShardState) bool { return n.pending[row.ID].Coverage != nil }) {
		n.file, n.pending = nil, nil
	}
}

func (s *site) apply(x int, row *shardstate.ShardState) {
	n := &s.nodes[x]

	v := shardstate.ViewOf(row, s.log.Table.Index, n.self)
	if s.plan.bug == bugLocalRefusal {
		v.Lossy = v.Lost > 0
	}

	var saved *Saved

	if shard, pending := n.pending[row.ID]; pending && (v.Owner == n.self || v.Owner.Node != n.self.Node) {
		n.pending = maps.Clone(n.pending)
		delete(n.pending, row.ID)

		if v.Owner == n.self {
			saved = savedOf(&shard)
		}
	}

	s.on(x, row.ID, func(r *Replica, at Moment, out *Effects) { Restore(r, v, saved, at, out) })
}
