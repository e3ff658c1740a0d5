package consensus

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
)

// A Raft is one node's instance of the replicated log. It is safe for concurrent use before,
// during and after Run.
type Raft struct {
	cfg          Config
	self         segue.NodeID
	fsm          *fsm
	leaderSignal changeSignal // signals a change of the leader or of this node's state
	deposed      changeSignal // signals that another node leads, while Raft waits for the disk and cannot end the pending calls

	away  syncmap.Map // the [absence] of each follower that this leader cannot reach
	guard transferGuard
	newer atomic.Pointer[termLeader]
	ended chan struct{} // closed when Raft has shut down, or has been abandoned

	handover   atomic.Pointer[handover]    // the latest leadership transfer
	campaigned atomic.Uint64               // the latest term that [Raft.Campaign] tried to end
	resigned   atomic.Pointer[resignation] // the latest call of [Raft.resign]
	shielded   atomic.Pointer[time.Time]   // see [Raft.shieldElection]
	retiming   sync.Mutex                  // serializes changes of Raft's timeouts

	// inbox carries requests to raft: those of peers, and the snapshot of a recovery.
	inbox chan raft.RPC
	// pulled carries the requests that [Raft.Pull] fetched, and pushes counts the requests from peers.
	pulled chan injection
	pushes atomic.Uint64

	// changing holds a token while the configuration is changed.
	changing chan struct{}

	mu    sync.Mutex // guards the fields below
	phase phase
	node  *raft.Raft    // while running or draining, nil otherwise
	calls int           // number of pending calls
	quiet chan struct{} // closed when calls drops to 0 while draining
}

// A termLeader is a term and its leader.
type termLeader struct {
	term   uint64
	leader segue.NodeID
}

// phase is how far Run has come.
type phase uint8

const (
	idle     phase = iota
	founding       // Bootstrap or AbandonLog writes to the store
	starting       // Raft is loading the store
	running
	draining // calls that have begun are finished, no new ones accepted
	stopped
)

// New returns a Raft on the store of cfg. It reads the store but starts
// nothing; call [Raft.Run].
func New(cfg Config) (*Raft, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("consensus: config: %w", err)
	}

	cfg = cfg.withDefaults()
	if err := cfg.Store.take(cfg.OnFatal); err != nil {
		return nil, fmt.Errorf("consensus: %w", err)
	}

	r := &Raft{
		cfg: cfg, self: cfg.Store.Identity().Node, fsm: &fsm{machine: cfg.Machine},
		changing: make(chan struct{}, 1), inbox: make(chan raft.RPC), pulled: make(chan injection), ended: make(chan struct{}),
	}

	if err := errors.Join(r.loadConfiguration(), r.loadTimeline()); err != nil {
		return nil, fmt.Errorf("consensus: %w", err)
	}

	return r, nil
}

// loadConfiguration loads the configuration from the store.
func (r *Raft) loadConfiguration() error {
	c, index, err := r.cfg.Store.known(r.cfg.Logger)
	if err != nil {
		return err
	}

	r.fsm.remember(index, c)

	return nil
}

// ID returns the id of this node.
func (r *Raft) ID() segue.NodeID { return r.self }

// current returns raft while it runs, nil otherwise.
func (r *Raft) current() *raft.Raft {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.node
}

// Leader returns the leader as known to this node, and whether there is one. The result may be
// stale.
func (r *Raft) Leader() (segue.NodeID, bool) {
	node := r.current()
	if node == nil {
		return segue.NodeID{}, false
	}

	if n := r.newer.Load(); n != nil && n.term > node.CurrentTerm() {
		return n.leader, true
	}

	_, server := node.LeaderWithID()

	id, err := segue.ParseNodeID(string(server))
	if err != nil { // the ID is empty while no leader is known
		return segue.NodeID{}, false
	}

	return id, true
}

// depose handles a heartbeat that ends this node's leadership or candidacy, and reports whether rpc is one.
//
// Raft would change the term concurrently with its main loop, which could then append an entry, or count a late vote, in
// the other leader's term. The heartbeat is therefore passed to that loop. The loop may be waiting for the disk, so depose
// also records the new leader: this node must know where to renew its lease.
func (r *Raft) depose(rpc raft.RPC) bool {
	node := r.current()

	a, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || node == nil || node.State() == raft.Follower || a.Term < node.CurrentTerm() {
		return false
	}

	leader, err := segue.ParseNodeID(string(a.ID))
	if n := r.newer.Load(); err == nil && (n == nil || n.term < a.Term) {
		r.newer.Store(&termLeader{a.Term, leader})
		r.leaderSignal.broadcast()
	}

	select {
	case r.inbox <- rpc:
	case <-time.After(stallStep):
		r.deposed.broadcast()
		rpc.Respond(&raft.AppendEntriesResponse{Term: a.Term}, nil)
	}

	return true
}

// IsLeader reports whether this node considers itself the leader. The result may be stale, for
// example after a pause. Only a successful [Raft.Barrier] proves leadership.
func (r *Raft) IsLeader() bool {
	node := r.current()
	newer := r.newer.Load()

	return node != nil && node.State() == raft.Leader && (newer == nil || newer.term <= node.CurrentTerm())
}

// LeaderChanged returns a channel that is closed at the next change of the leader or of this
// node's state. Call it before [Raft.Leader], so that no change is missed.
func (r *Raft) LeaderChanged() <-chan struct{} { return r.leaderSignal.next() }

// Term returns the current election term, 0 unless running.
func (r *Raft) Term() uint64 {
	if node := r.current(); node != nil {
		return node.CurrentTerm()
	}

	return 0
}

// HasState reports whether the store holds an entry, a snapshot or a term, or cannot be read.
// A node without state can be bootstrapped or join a cluster.
func (r *Raft) HasState() bool {
	has, err := raft.HasExistingState(r.cfg.Store.logs, r.cfg.Store.stable, r.cfg.Store.snaps)

	return has || err != nil
}
