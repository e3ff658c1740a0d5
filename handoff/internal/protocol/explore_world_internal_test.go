package protocol

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// The world of the exploration: two nodes with the real replica and the real
// ownership table, a raft log that each applies at its own pace, proposals that
// raft may take at any later time, one FIFO stream per session, clients whose
// requests, retries and late duplicates arrive anywhere at any time, a host
// that ends its work at any time, and a budget of faults.

const (
	nodeA = 0
	nodeB = 1
	nodeC = 2

	maxProcesses = 2
	maxSessions  = 3
)

// plan is what is explored.
type plan struct {
	name      string
	processes int
	requests  [2]int // of the two clients to each process
	reads     bool   // the last request of client 1 is a declared read
	faults    int
	kinds     string   // which faults: A B crash, a b cut, l link, o operator, n nack, e encode, s slow mirror, w rewind
	panics    int      // of handlers, beside the faults
	yields    int      // turns that the host hands back
	hangs     bool     // a handler may hang instead
	sessions  int      // forward sessions, one after the other
	off       rule     // rules of the replica turned off
	sabotage  string   // rules of the log turned off
	mutate    mutation // a mistake that the replica is made to commit
	atomic    bool     // the host ends its work at once
	born      bool     // the processes do not exist at first
	whole     bool     // no process may leave the shard
	misfit    bool     // process 0 cannot be activated at B, until that is fixed
	home      bool     // quarantined processes are sent after their shard
	parks     bool     // A stops, so B gets what it cannot read; it goes back later
	undo      bool     // the shard is sent back to A once
	bake      bool     // a session from A leaves a mirror behind
	baked     bool     // the search begins after the first session, with a mirror
	pair      bool     // the shard is A's and should have its mirror at B
	frames    bool     // each frame arrives by itself, see emptied
	suspends  bool     // a node whose lease has ended is suspended
	large     bool     // processes travel in pieces
	patches   bool     // the record after a turn is a patch
	blocks    int      // that a session may pack
	wakes     bool     // their members cannot stay packed
	compares  bool     // the nodes compare their copies before a commit, and once more at any time
	partial   bool     // a large search need not be complete; see exploreAll

	storage    ownership.Storage // of both nodes, with sync durability
	storageOfB ownership.Storage // if it differs
	converts   bool              // the target cannot continue what the source has stored
	covers     bool              // the stores keep coverage, and the replicas their unrecorded losses

	passivates bool // idle processes leave memory
	unchecked  bool // an exchange must check the passive processes of the mirror
}

type world struct {
	plan *plan

	// By node. They are shared with the states before, until change is called.
	rep     [2]*Replica
	apart   [2][]*Replica               // of the quarantined processes, as in the table
	state   [2]map[segue.Address][]byte // live state: the ids of the executed requests
	work    [2][]Effect
	chunks  [2]inChunks
	waiting [2]map[Ticket]int // tickets out, with the length of acked when the request arrived
	changed [2]bool           // they are not shared

	tables []*ownership.Table // the log: state after each entry; shared, never changed
	at     [2]int             // applied, as an index into tables
	stream []link             // by session id - 1
	from   [maxSessions]int   // the source, by session id - 1

	proposals []ownership.Command
	stores    stores

	acked [maxProcesses]string // the longest history that a client saw
	next  [maxProcesses][2]int // by client: the request that is not answered

	dead, cut, expired [2]bool
	lost               [maxProcesses]bool // reported as lost
	gone               bool               // the shard was reported as lost
	duty               uint               // by shard, a bit: when the owner was fenced, its partner could take over
	undone             bool               // the shard was sent back
	fixed              bool               // B can take every process
	compared           bool               // the periodic comparison has begun
	faults             int
	panics             int
	yields             int
	yielded            [2][maxProcesses]int           // by node: the calls of Proceed that its host owes
	suspended          int                            // how often a node was
	closed             [maxSessions]ownership.Outcome // by session id - 1
	violation          string
}

// A mutation follows each effect of a replica with a step that the protocol forbids.
type mutation func(r *Replica, e Effect, out *Effects)

func (m mutation) apply(r *Replica, out *Effects) {
	for i, n := 0, len(*out); m != nil && i < n; i++ {
		m(r, (*out)[i], out)
	}
}

// link is the stream of one session.
type link struct {
	up     bool
	broken bool             // for good
	to     [2][]frame.Frame // in flight, by receiver
	saw    [2]bool          // the node knows that it is broken
}

var (
	worldKinds  = []segue.Address{{Kind: "p", Key: "0"}, {Kind: "p", Key: "1"}}
	worldLimits = (record.Limits{}).WithDefaults()
)

func nodeID(x int) segue.NodeID { return segue.NodeID{byte(x + 1)} }

func peer(x int) view.Peer { return view.Peer{Node: nodeID(x), Inc: segue.Incarnation(x + 2)} }

func newWorld(p *plan) *world {
	t := ownership.New()
	t.Apply(1, ownership.Genesis{Cluster: "c", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: 1, Expect: 2})

	for x := range 2 {
		t.Apply(uint64(x+2), ownership.Join{
			Node: nodeID(x), Start: uint64(x + 1), Name: fmt.Sprint(x), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true,
		})
	}

	t.Apply(4, ownership.Place{Shards: []segue.ShardID{0}, Node: nodeID(nodeA), Inc: peer(nodeA).Inc})

	if !p.whole {
		t.Apply(5, ownership.SetLevel{Level: ownership.LevelQuarantine})
	}

	if moves := []ownership.Move{{Shard: 0, To: nodeID(nodeB)}}; p.pair {
		t.Apply(6, ownership.SetLevel{Level: ownership.LevelMirrors})
		t.Apply(7, ownership.AssignMirror{Moves: moves})
	} else if p.parks && !p.home {
		t.Apply(6, ownership.HoldShards{Shards: []segue.ShardID{0}, Reason: "no"})
		t.Apply(7, ownership.Assign{Moves: moves, Cause: ownership.CauseStop})
	} else {
		t.Apply(6, ownership.Assign{Moves: moves})
	}

	if p.suspends {
		t.Apply(8, ownership.SetLevel{Level: ownership.LevelSuspend})
	}

	w := &world{
		plan: p, tables: []*ownership.Table{t}, stream: make([]link, p.sessions),
	}

	for x := range 2 {
		w.rep[x] = NewReplica(ReplicaConfig{Self: peer(x), Storage: p.store(x), Limits: func(string) *record.Limits { return &worldLimits }})
		w.rep[x].switches = newSwitches(p.off)
		w.rep[x].confirmsLosses = p.covers
		w.state[x] = map[segue.Address][]byte{}
		w.chunks[x] = inChunks{map[segue.Address]copied{}, map[segue.Address][]byte{}, map[segue.Address]sentBase{}}
		w.waiting[x] = map[Ticket]int{}

		var out Effects
		w.rep[x].Applied(w.view(x, 0), w.moment(x), &out)
	}

	for i := range p.processes {
		w.next[i] = [2]int{1, 1}

		if p.born {
			continue
		}

		addr := worldKinds[i]
		w.rep[nodeA].enlist(&process{addr: addr, mode: Local, exists: true, ver: p.firstVersion()})
		w.state[nodeA][addr] = []byte{}
	}

	if p.storage != ownership.StorageNone {
		w.seedStore()
	}

	for p.baked && !w.rep[nodeA].Mirrored() && !w.rep[nodeB].mirror.synced {
		w = w.goOn()
	}

	return w
}

// goOn returns what the first step leads to that is neither a fault nor a request.
func (w *world) goOn() *world {
	for _, a := range w.actions() {
		if v := w.clone(); !a.fault && !strings.Contains(a.name(), "arrives") && a.do(v) {
			return v
		}
	}

	panic("the first session got stuck")
}

func (w *world) top() *ownership.Table { return w.tables[len(w.tables)-1] }

// view translates a node's table as the node does.
func (w *world) view(x int, id segue.ShardID) view.View {
	return tableView(w.tables[w.at[x]], id, peer(x))
}

func tableView(t *ownership.Table, id segue.ShardID, self view.Peer) view.View {
	return shardstate.ViewOf(new(shardstate.Of(t, id)), t.Index, self)
}

// shard returns the replica of a shard or of a quarantined process, nil if x has
// not heard of it.
func (w *world) shard(x int, id segue.ShardID) *Replica {
	switch {
	case id == 0:
		return w.rep[x]
	case int(id) <= len(w.apart[x]):
		return w.apart[x][id-1]
	}

	return nil
}

// of returns the replica that has a process, as the own log of x says.
func (w *world) of(x int, addr segue.Address) *Replica {
	for i, q := range w.tables[w.at[x]].Quarantined {
		if q.Process == addr.String() {
			return w.apart[x][i]
		}
	}

	// With atomic work, a turn can end within the entry that ends the quarantine.
	for _, r := range w.apart[x] {
		if r.Owns() && r.procs[addr] != nil {
			return r
		}
	}

	return w.rep[x]
}

func (w *world) proc(x, i int) *process { return w.of(x, worldKinds[i]).peek(worldKinds[i]) }

// on lets the replica of a shard take an event, and does what it wants.
func (w *world) on(x int, r *Replica, f func(r *Replica, at Moment, out *Effects)) {
	var out Effects

	w.change(x)
	f(w.shard(x, r.cfg.Shard), w.moment(x), &out)
	w.do(x, r.cfg.Shard, out)
}

func (w *world) moment(x int) Moment { return Moment{Lease: !w.expired[x]} }

func (w *world) fail(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
	}
}

// clone returns a copy for the next action. Shared slices have no spare capacity, so an append copies them.
func (w *world) clone() *world {
	c := *w
	c.changed = [2]bool{}
	c.tables, c.proposals = slices.Clip(w.tables), slices.Clip(w.proposals)
	c.stream, c.stores = slices.Clone(w.stream), w.stores.clone()

	for i := range c.stream {
		for x := range 2 {
			c.stream[i].to[x] = slices.Clip(w.stream[i].to[x])
		}
	}

	return &c
}

// change has to be called before anything at x changes.
func (w *world) change(x int) {
	if w.changed[x] {
		return
	}

	w.changed[x] = true
	w.rep[x] = cloneReplica(w.rep[x])
	w.apart[x] = slices.Clone(w.apart[x])
	w.ownBlocks(x)
	w.ownComparisons(x)

	for i, r := range w.apart[x] {
		w.apart[x][i] = cloneReplica(r)
	}

	w.state[x] = maps.Clone(w.state[x])
	w.work[x] = slices.Clone(w.work[x])
	w.chunks[x] = w.chunks[x].clone()
	w.waiting[x] = maps.Clone(w.waiting[x])
}

func cloneReplica(r *Replica) *Replica {
	c := *r
	c.entryTable = entryTable{procs: make(map[segue.Address]*process, len(r.procs))}

	for _, p := range r.procs {
		q := *p
		q.table = cloneTable(p.table)
		q.queue = cloneCalls(p.queue)
		q.sent = cloneCalls(p.sent)
		if p.stored != nil {
			stored := *p.stored
			q.stored = &stored
		}

		held := slices.Clone(p.held())

		for i := range held {
			held[i].call = cloneCall(held[i].call)
		}

		q.unreleased = &held

		if p.running != nil {
			q.running = cloneCall(p.running)
		}

		c.put(&q)
	}

	c.disk, c.dir.passive = cloneStoredCopy(r.disk), r.dir.passive.clone()
	c.target.roster, c.target.chunks = maps.Clone(r.target.roster), maps.Clone(r.target.chunks)
	c.unmovable, c.quarantined = maps.Clone(r.unmovable), maps.Clone(r.quarantined)

	return &c
}

func cloneTable(t record.Table) record.Table { return record.NewTable(slices.Clone(t.Entries())) }

func cloneCalls(list []*call) []*call {
	c := make([]*call, len(list))
	for i := range list {
		c[i] = cloneCall(list[i])
	}

	return c
}

func cloneCall(c *call) *call {
	d := *c
	d.waiters = slices.Clone(c.waiters)

	return &d
}

// ticket numbers a request, so that a reply tells which it is.
func ticket(x, p, c, n int) Ticket { return Ticket(1 + x + 2*(p+2*(c+2*n))) }

func (t Ticket) split() (x, p, c, n int) {
	v := int(t - 1)

	return v & 1, v >> 1 & 1, v >> 2 & 1, v >> 3
}

// request returns a request; its id is one byte of a history.
func (w *world) request(p, c, n int) *record.Request {
	r := &record.Request{Client: record.ClientID{record.ClientLane, byte(c + 1)}, N: uint64(n), Base: uint64(n)}
	if w.isRead(c, n) {
		r.N, r.Base = 0, 0
	} else {
		r.Body.Bytes = []byte{requestID(c, n)}
	}

	_ = p

	return r
}

func (w *world) isRead(c, n int) bool { return w.plan.reads && c == 1 && n == w.plan.requests[1] }

func requestID(c, n int) byte { return byte('a' + 8*c + n) }
