package local

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/precedence"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// A Node is what one run of a node knows by itself, and its connections to the others.
type Node struct {
	ID    segue.NodeID
	Start uint64 // random token that identifies this run

	Store     *consensus.Store
	Raft      *consensus.Raft
	Gossip    *gossip.Gossip
	Transport *transport.Transport
	Peers     *rpc.Pool
	Identity  *identity.Ring
	Mux       request.Mux // read-only once the node runs

	Machine    *fsm.Machine
	Phase      PhaseClock       // guarded by the lock of Machine
	Remembered *ownership.Table // read-only table that the data directory held at startup
	Delivered  atomic.Uint64    // Raft index of the last update that the data plane received

	Entered    chan struct{} // closed when the local table shows that this node has joined
	Holder     *lease.Holder
	LastGrant  atomic.Pointer[Grant]
	RenewEarly chan struct{}
	Stop       stopstate.Atomic

	Protocols     ProtocolRange
	Introductions *Introductions
	Locks         Locks
	Promise       Promise
	Disks         Disks
	Yielder       *Yielder
	Branch        *Branch
	Blank         atomic.Bool   // this run began without a log of its branch, so its handshake omits extLog
	Seq           atomic.Uint64 // numbers the proposals
	// ClockPeers lists the peers whose clocks a restarted sole voter has read, and is nil before that.
	ClockPeers atomic.Pointer[[]segue.NodeID]

	cfg    *Config
	inc    atomic.Uint64       // this node's incarnation, 0 before it has joined
	opens  *semaphore.Weighted // see [Node.HoldOpens]
	fatal  sync.Once
	metaMu sync.Mutex // keeps older gossip metadata from replacing newer
}

// New binds the ports and opens the data directory. It starts nothing. The configuration must have its defaults.
func New(cfg *Config) (*Node, error) {
	store, err := OpenStore(cfg)
	if err != nil {
		return nil, err
	}

	n := &Node{
		cfg: cfg, Store: store, ID: store.Identity().Node, Protocols: ownProtocols, Mux: request.Mux{}, Holder: lease.NewHolder(cfg.Lease),
		Introductions: newIntroductions(cfg.Introduced), Entered: make(chan struct{}), RenewEarly: make(chan struct{}, 1),
		opens: semaphore.NewWeighted(allOpens), Disks: Disks{store: store},
	}
	n.Machine = fsm.New(fsm.Hooks{Fatal: n.Fail, Applied: n.onApplied, CheckRestore: n.follow})
	n.Yielder = &Yielder{n: n, Tracker: precedence.New(gossip.ForeignRetention)}
	n.Branch = &Branch{n: n, diverged: map[uint64]time.Time{}}
	n.remember()

	claim, err := store.Claim()
	n.Start = cfg.Storage.Tag(randomStart(claim))

	if err := errors.Join(err, n.introduce(), n.assemble()); err != nil {
		return nil, errors.Join(err, n.Close())
	}

	if simulated, ok := cfg.Network.(simulatedLocks); ok {
		n.Locks.Simulated = simulated
		simulated.HoldLock(n.Start)
	}

	request.OpStatus.Handle(n.Mux, n.serveStatus)
	request.OpLogEnd.Handle(n.Mux, n.ServeLogEnd)
	request.OpProbeDisk.Handle(n.Mux, n.Disks.serveProbe)

	return n, nil
}

// Run passes the log to the data plane and watches the disk, until ctx is done.
func (n *Node) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()

	loops.Go(func() { n.Disks.remeasure(ctx) })
	n.Machine.Deliver(ctx, n.update)
}

// Release closes the store, and releases the liveness locks. If this node is still a member, its lock files remain as proof of its
// death, so that its shards are reassigned without a timeout. A node that wrote a checkpoint leaves no proof, because its shards should
// wait for its return.
func (n *Node) Release() error {
	member := false
	n.Machine.View(func(t *ownership.Table) { member = t.Live(n.ID, n.Inc()) })

	return errors.Join(n.Store.Close(), n.Locks.release(member && !n.Stop.Load().Returns()))
}

// OpenStore opens the Raft log in the data directory, or in memory.
func OpenStore(cfg *Config) (*consensus.Store, error) {
	if cfg.DataDir == "" {
		return consensus.MemoryStore(), nil
	}

	s, err := consensus.OpenStore(cfg.DataDir, cfg.Logger)
	if err != nil {
		return nil, fmt.Errorf("data directory %s: %w", cfg.DataDir, err)
	}

	if _, simulated := cfg.Network.(fsync.Needless); simulated {
		s.SkipSyncs()
	}

	return s, nil
}

// randomStart returns a nonzero start token, with claim in the high 32 bits and random bits below. The claim is a
// random number in the data directory that changes only after a successful join; see [consensus.Store.Claim].
func randomStart(claim uint32) uint64 {
	var b [4]byte

	_, _ = rand.Read(b[:]) // never fails

	return uint64(claim)<<32 | uint64(binary.BigEndian.Uint32(b[:])) | 1
}

// sameClaim reports whether two start tokens of one node carry the same claim.
func sameClaim(a, b uint64) bool { return a>>32 == b>>32 }

// assemble creates the components and connects them.
func (n *Node) assemble() error {
	var err error

	keys := append([]*identity.Keys{n.cfg.Keys}, n.cfg.Accept...)
	n.Identity, err = identity.NewRing(n.ID, keys...)
	if err != nil {
		return fmt.Errorf("identity: %w", err)
	}

	n.Transport, err = transport.New(transport.Config{
		Bind: n.cfg.Data, Network: n.cfg.Network, Identity: n.Identity,
		Protocols: append([]string{transport.Raft, transport.RPC, transport.Handoff}, n.cfg.Protocols...),
		Intro:     n.intro, Check: n.checkPeer, Resolve: n.resolve, Relays: n.relays, Logger: n.cfg.Logger,
		Trace: transport.Trace{Accepted: n.introduced, Dialled: n.introduced},
	})
	if errors.Is(err, syscall.EADDRINUSE) {
		err = fmt.Errorf("%w: the port is in use; stop the other process or choose another port", err)
	}

	if err != nil {
		return fmt.Errorf("data port: %w", err)
	}

	n.Peers, err = rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
		return n.Dial(ctx, id, transport.RPC)
	}})
	if err != nil {
		return fmt.Errorf("rpc: %w", err)
	}

	listener, err := n.Transport.Listen(transport.Raft)
	if err != nil {
		return fmt.Errorf("data port: %w", err)
	}

	n.Raft, err = consensus.New(consensus.Config{
		Store: n.Store, Machine: n.Machine, Listener: listener, Logger: n.cfg.Logger, OnFatal: n.Fail,
		Timing:     consensus.Timing{Heartbeat: n.cfg.Stretch(consensus.DefaultHeartbeat)},
		HoldsState: func() bool { return n.Joined() && !n.Stop.Load().Ended() },
		Dial:       n.Branch.dialRaft, DiskAllowance: n.DiskAllowance, ProbeDisk: n.probeDisk,
	})
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}

	n.Gossip, err = gossip.New(gossip.Config{
		Name: n.cfg.Name, Start: n.Start, Bind: n.cfg.Bind, Advertise: n.cfg.Advertise, Data: n.BoundData(), Cluster: n.cfg.Keys.Cluster(),
		Key: n.cfg.Keys.GossipKey(), Accept: GossipKeys(n.cfg.Accept), KeyID: n.cfg.Keys.ID(), Meta: n.meta(), Seeds: n.cfg.Join,
		KnownAddrs: n.knownAddrs, LocalState: n.Yielder.claim, RemoteState: n.Yielder.hear, Network: n.cfg.Network, Logger: n.cfg.Logger,
		SeedsListAll: n.cfg.JoinListsAll,
	})
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}

	return nil
}

// Close releases the resources of a Cluster that was never run.
func (n *Node) Close() error {
	var errs []error
	if n.Gossip != nil {
		errs = append(errs, n.Gossip.Close())
	}

	if n.Transport != nil {
		errs = append(errs, n.Transport.Close())
	}

	return errors.Join(append(errs, n.Store.Close())...)
}

// Dial opens an authenticated connection to a node for a protocol.
func (n *Node) Dial(ctx context.Context, id segue.NodeID, proto string) (net.Conn, error) {
	conn, err := n.Transport.Dial(ctx, id, proto)
	if err != nil {
		if id != n.ID { // only a copy of this node refuses its ID
			n.exitIfFenced(err)
		}

		return nil, err // the error already names the node and its address
	}

	return conn, nil
}

// DataAddr returns the bound address of the TLS port.
func (n *Node) DataAddr() string { return n.Transport.Addr().String() }
