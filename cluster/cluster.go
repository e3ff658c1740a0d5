package cluster

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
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
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// A Cluster is one node's control plane. It is safe for concurrent use.
type Cluster struct {
	cfg   Config
	id    segue.NodeID
	start uint64 // random token that identifies this run of the node

	protocols protocolRange

	store     *consensus.Store
	raft      *consensus.Raft
	gossip    *gossip.Gossip
	transport *transport.Transport
	identity  *identity.Ring
	machine   *fsm.Machine
	phase     phaseClock // guarded by the lock of machine
	leases    *leases
	holder    *lease.Holder
	locks     locks
	promise   promise
	joiner    *joiner
	profiles  profiles
	lapse     lapse
	verdicts  verdicts
	absences  absences
	disks     disks
	yielder   *yielder
	branch    *branch
	opens     *semaphore.Weighted // keeps sessions from opening while a node is being fenced; see [Cluster.holdOpens]

	admissions admissions

	mux request.Mux // read-only after New

	// clockPeers lists the peers whose clocks a restarted sole voter has read, and is nil before that.
	clockPeers atomic.Pointer[[]segue.NodeID]

	remembered *ownership.Table // read-only table that the data directory held at startup

	// Peers carries requests to other nodes.
	Peers *rpc.Pool

	inc    atomic.Uint64 // this node's incarnation, 0 before it has joined
	intros *introductions
	seq    atomic.Uint64 // numbers the proposals

	ledTerm   atomic.Uint64 // the latest term in which this node, as the leader, has applied the entries of all former leaders
	delivered atomic.Uint64 // Raft index of the last update that the data plane received

	lastGrant atomic.Pointer[receivedGrant]
	fatal     sync.Once
	stop      stopstate.Atomic

	blank atomic.Bool // this run began without a log of its branch, so its handshake omits extLog

	metaMu   sync.Mutex    // keeps older gossip metadata from replacing newer
	cookieMu sync.Mutex    // held while the keys are changed
	entered  chan struct{} // closed when the local table shows that this node has joined

	unformed atomic.Pointer[error] // why this leader has not written the log entry that creates the cluster

	leaveMu sync.Mutex // guards the fields below
	leaving map[segue.NodeID]time.Time
	drains  drains

	// A request to leave wakes the leader's loops.
	wakeVoters, wakeDuties chan struct{}

	wakeLease chan struct{} // requests an early renewal
}

// New binds the ports and opens the data directory. It starts nothing. The caller must run or
// close the result.
func New(cfg Config) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("cluster: config: %w", err)
	}

	c := &Cluster{
		cfg: cfg.withDefaults(), protocols: ownProtocols, leaving: map[segue.NodeID]time.Time{}, entered: make(chan struct{}),
		wakeVoters: make(chan struct{}, 1), wakeDuties: make(chan struct{}, 1), wakeLease: make(chan struct{}, 1),
		opens: semaphore.NewWeighted(allOpens), admissions: admissions{began: map[segue.NodeID]time.Time{}},
	}
	c.machine = fsm.New(fsm.Hooks{Fatal: c.onFatal, Applied: c.onApplied, CheckRestore: c.follow})
	c.yielder = &yielder{c: c, tracker: precedence.New(gossip.ForeignRetention)}
	c.branch = &branch{c: c, diverged: map[uint64]time.Time{}}
	c.holder = lease.NewHolder(c.cfg.Lease)
	c.intros = newIntroductions(c.cfg.Introduced)

	var err error
	c.store, err = openStore(&c.cfg)
	if err != nil {
		return nil, err
	}

	c.id, c.disks.store = c.store.Identity().Node, c.store
	c.verdicts = verdicts{judge: fitness.NewJudge(c.id), suspects: make(chan ownership.Member, maxSuspects)}
	c.remember()
	c.loadCounts()

	claim, err := c.store.Claim()
	c.start = c.cfg.Storage.Tag(randomStart(claim))

	if err := errors.Join(err, c.introduce(), c.assemble()); err != nil {
		return nil, errors.Join(err, c.Close())
	}

	if simulated, ok := cfg.Network.(simulatedLocks); ok {
		c.locks.simulated = simulated
		simulated.HoldLock(c.start)
	}

	return c, nil
}

func openStore(cfg *Config) (*consensus.Store, error) {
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
func (c *Cluster) assemble() error {
	var err error

	keys := append([]*identity.Keys{c.cfg.Keys}, c.cfg.Accept...)
	c.identity, err = identity.NewRing(c.id, keys...)
	if err != nil {
		return fmt.Errorf("identity: %w", err)
	}

	c.transport, err = transport.New(transport.Config{
		Bind: c.cfg.Data, Network: c.cfg.Network, Identity: c.identity,
		Protocols: append([]string{transport.Raft, transport.RPC, transport.Handoff}, c.cfg.Protocols...),
		Intro:     c.intro, Check: c.checkPeer, Resolve: c.resolve, Relays: c.relays, Logger: c.cfg.Logger,
		Trace: transport.Trace{Accepted: c.introduced, Dialled: c.introduced},
	})
	if errors.Is(err, syscall.EADDRINUSE) {
		err = fmt.Errorf("%w: the port is in use; stop the other process or choose another port", err)
	}

	if err != nil {
		return fmt.Errorf("data port: %w", err)
	}

	c.Peers, err = rpc.NewPool(rpc.PoolConfig{Dial: func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
		return c.Dial(ctx, id, transport.RPC)
	}})
	if err != nil {
		return fmt.Errorf("rpc: %w", err)
	}

	listener, err := c.transport.Listen(transport.Raft)
	if err != nil {
		return fmt.Errorf("data port: %w", err)
	}

	c.raft, err = consensus.New(consensus.Config{
		Store: c.store, Machine: c.machine, Listener: listener, Logger: c.cfg.Logger, OnFatal: c.onFatal,
		Timing:     consensus.Timing{Heartbeat: c.cfg.stretch(consensus.DefaultHeartbeat)},
		HoldsState: func() bool { return c.Joined() && !c.stop.Load().Ended() },
		Dial:       c.branch.dialRaft, DiskAllowance: c.DiskAllowance, ProbeDisk: c.probeDisk,
	})
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}

	c.leases = newLeases(&c.cfg, c.confirm, c.machine.View, c.machine.Usage)
	c.gossip, err = gossip.New(gossip.Config{
		Name: c.cfg.Name, Start: c.start, Bind: c.cfg.Bind, Advertise: c.cfg.Advertise, Data: c.boundData(), Cluster: c.cfg.Keys.Cluster(),
		Key: c.cfg.Keys.GossipKey(), Accept: gossipKeys(c.cfg.Accept), KeyID: c.cfg.Keys.ID(), Meta: c.meta(), Seeds: c.cfg.Join,
		KnownAddrs: c.knownAddrs, LocalState: c.yielder.claim, RemoteState: c.yielder.hear, Network: c.cfg.Network, Logger: c.cfg.Logger,
		SeedsListAll: c.cfg.JoinListsAll,
	})
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}

	c.joiner = newJoiner(c)
	c.mux = request.Mux{}
	c.handleRequests()

	return nil
}

// Close releases the resources of a Cluster that was never run.
func (c *Cluster) Close() error {
	var errs []error
	if c.gossip != nil {
		errs = append(errs, c.gossip.Close())
	}

	if c.transport != nil {
		errs = append(errs, c.transport.Close())
	}

	return errors.Join(append(errs, c.store.Close())...)
}

// Dial opens an authenticated connection to a node for a protocol.
func (c *Cluster) Dial(ctx context.Context, id segue.NodeID, proto string) (net.Conn, error) {
	conn, err := c.transport.Dial(ctx, id, proto)
	if err != nil {
		if id != c.id { // only a copy of this node refuses its ID
			c.exitIfFenced(err)
		}

		return nil, err // the error already names the node and its address
	}

	return conn, nil
}

// Handle sets the handler for the connections of a protocol. It must be called for
// [transport.RPC] and [transport.Handoff] before Run.
func (c *Cluster) Handle(proto string, h func(ctx context.Context, conn net.Conn, peer segue.NodeID)) error {
	err := c.transport.Handle(proto, func(ctx context.Context, conn *transport.Conn) { h(ctx, conn, conn.Peer().Node) })
	if err != nil {
		return fmt.Errorf("handle %s: %w", proto, err)
	}

	return nil
}

// ID returns this node's ID.
func (c *Cluster) ID() segue.NodeID { return c.id }

// Start returns the random token that identifies this run of the node.
func (c *Cluster) Start() uint64 { return c.start }

// Inc returns this node's incarnation, or 0 before it has joined.
func (c *Cluster) Inc() segue.Incarnation { return segue.Incarnation(c.inc.Load()) }

// GossipAddr returns the bound gossip address.
func (c *Cluster) GossipAddr() string { return c.gossip.Addr().String() }

// DataAddr returns the bound address of the TLS port.
func (c *Cluster) DataAddr() string { return c.transport.Addr().String() }

// LowDisk is the free space, in bytes, below which a disk counts as full.
const LowDisk = consensus.LowSpace

// DiskFree returns the free bytes on the data directory's disk, and false if there is no data
// directory or the amount is unknown.
func (c *Cluster) DiskFree() (bytes uint64, known bool) { return c.store.Free() }

// DiskStalls reports whether this node is waiting for its disk. It applies no log entries
// during a stall.
func (c *Cluster) DiskStalls() bool { return c.store.Stalls() }

// DirectoryLost reports whether the data directory was removed or replaced while the node was
// running. The node cannot restart from it.
func (c *Cluster) DirectoryLost() bool { return c.store.Lost() }

// Entered returns a channel that is closed when this incarnation has joined.
func (c *Cluster) Entered() <-chan struct{} { return c.entered }

// An Update is what one log entry changed on this node. See [fsm.Update] for its fields.
type Update = fsm.Update

// ShardState is a shard's record and the status of its nodes. See [fsm.ShardState] for its fields.
type ShardState = fsm.ShardState

// A Route identifies the owner of a shard. See [fsm.Route] for its fields.
type Route = fsm.Route

// States returns the state of every shard in the local table, and the index that it reflects.
// Updates up to that index are redundant.
func (c *Cluster) States() (uint64, []ShardState) { return c.machine.States() }

// Changed returns a channel that is closed when the next log entry is applied.
func (c *Cluster) Changed() <-chan struct{} { return c.machine.Changed() }

// Table calls f with the local table, which f must neither modify nor retain.
func (c *Cluster) Table(f func(t *ownership.Table)) { c.machine.View(f) }

// Until waits until done returns true for the local table.
func (c *Cluster) Until(ctx context.Context, done func(t *ownership.Table) bool) error {
	return c.machine.Until(ctx, done)
}

// CatchUp waits until the local table has every change that the leader has now, and so every
// change that another node can have reported.
func (c *Cluster) CatchUp(ctx context.Context) error {
	leader, err := c.findLeader(ctx)
	if err != nil {
		return err
	}

	s, err := c.statusOf(ctx, leader)
	if err != nil {
		return err
	}

	return c.machine.Until(ctx, func(t *ownership.Table) bool { return t.Index >= s.Table })
}

// Route returns the node that serves a process according to the local table. That is the shard's owner, unless the
// process is quarantined and so has an owner of its own. The route is zero before the cluster has formed.
func (c *Cluster) Route(shard segue.ShardID, addr segue.Address) (r Route, quarantined bool) {
	return c.machine.Route(shard, addr)
}

// Shards returns the number of shards, 0 before the cluster is formed.
func (c *Cluster) Shards() uint32 { return c.machine.Shards() }

// Run participates in the cluster until ctx is done, and returns after its goroutines have
// exited. It does not hand off shards: call [Cluster.Leave] first. It may be called only once.
func (c *Cluster) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	if err := c.holdLocks(c.identity.Keys()); err != nil {
		c.cfg.Logger.WarnContext(ctx, "death detection is unavailable; peers on this host will rely on timeouts", "err", err)
	}

	c.yielder.resume()

	// The transport, gossip, Raft and RPC stop last, because the other loops use them.
	base, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)

	var lower, upper sync.WaitGroup

	errs := make(chan error, 8)
	run := func(wg *sync.WaitGroup, ctx context.Context, what string, f func(context.Context) error) {
		wg.Go(func() {
			if err := f(ctx); err != nil {
				errs <- fmt.Errorf("%s: %w", what, err)
				cancel(err)
			}
		})
	}

	run(&lower, base, "data port", c.transport.Run)
	run(&lower, base, "rpc", c.Peers.Run)

	if err := c.vet(ctx); err != nil {
		errs <- fmt.Errorf("join: %w", errors.Join(err, c.gossip.Close()))

		stop(err)
		lower.Wait()

		return c.closed(errs)
	}

	run(&lower, base, "gossip", c.gossip.Run)
	run(&lower, base, "raft", c.raft.Run)
	run(&upper, ctx, "join", c.joiner.enter)
	run(&upper, ctx, "observer", forever(c.observe))
	run(&upper, ctx, "lease", forever(c.holdLease))
	run(&upper, ctx, "updates", forever(func(ctx context.Context) { c.machine.Deliver(ctx, c.update) }))
	run(&upper, ctx, "leader", forever(c.leadWhenElected))
	run(&upper, ctx, "deaths", forever(witness{c}.watch))
	run(&upper, ctx, "predecessor", forever(witness{c}.certifyPredecessor))
	run(&upper, ctx, "failover time", forever(declarer{c}.run))
	run(&upper, ctx, "elections", forever(elector{c}.watch))
	run(&upper, ctx, "checkpoints", forever(c.relayCheckpoints))
	run(&upper, ctx, "removal", forever(c.watchRemoval))
	run(&upper, ctx, "conditions", forever(c.watchConditions))
	run(&upper, ctx, "branches", forever(c.watchBranches))
	run(&upper, ctx, "process counts", forever(c.saveCounts))
	run(&upper, ctx, "disk", forever(c.disks.remeasure))

	<-ctx.Done()
	c.stop.Apply(stopstate.End)
	upper.Wait()
	stop(context.Cause(ctx))
	lower.Wait()

	return c.closed(errs)
}

// forever adapts a loop that only ends with its context.
func forever(f func(context.Context)) func(context.Context) error {
	return func(ctx context.Context) error {
		f(ctx)

		return nil
	}
}

// closed releases the store and the liveness locks after Run, and joins all errors. The locks are file locks by
// which peers on this machine detect this node's death.
func (c *Cluster) closed(errs chan error) error {
	close(errs)

	var all []error
	for err := range errs {
		all = append(all, err)
	}

	all = append(all, c.store.Close())

	// If this node exits while still a member, leave its lock files as proof of death, so that its shards are
	// reassigned without a timeout. A node that wrote a checkpoint leaves no proof, because its shards should wait
	// for its return.
	member := false
	c.machine.View(func(t *ownership.Table) { member = t.Live(c.id, c.Inc()) })

	return errors.Join(append(all, c.locks.release(member && !c.stop.Load().Returns()))...)
}

// Returns announces that this node is stopping with a checkpoint (see [Config].Kept). Its
// shards are then reserved for it, even by peers that can detect its exit.
func (c *Cluster) Returns() {
	c.stop.Apply(stopstate.Return)
	c.refreshMeta()
}

// introduced records a peer's handshake.
func (c *Cluster) introduced(_ string, peer transport.Intro, _ time.Duration) {
	if peer.Node != c.id {
		c.intros.came(&peer)
	}
}

func (c *Cluster) onFatal(err error) {
	c.fatal.Do(func() { c.cfg.OnFatal(err) })
}

// onApplied updates the clock that times rollout phases, and stops this node if it was fenced. It is called after
// each log entry, with the table locked.
func (c *Cluster) onApplied(t *ownership.Table, at time.Time) {
	if simulation, ok := c.cfg.Network.(interface{ Applied(t *ownership.Table) }); ok {
		simulation.Applied(t)
	}

	m := t.Members[c.id]
	joins := m.Start == c.start && uint64(m.Inc) == t.Index && !at.IsZero()
	c.phase.follow(t, joins, at.UnixMilli(), c.cfg.Clock())

	inc := segue.Incarnation(c.inc.Load())
	if inc != 0 && !t.Live(c.id, inc) && !c.stop.Load().ExpectsFence() {
		if _, still := t.Members[c.id]; still {
			c.onFatal(fmt.Errorf("node %s, incarnation %d, was fenced by the cluster: %w", c.id, inc, segue.ErrFenced))
		}
	}
}

// update hands one change to the data plane.
func (c *Cluster) update(u Update) {
	id, generation := c.identityOfCluster()
	if u.Formed || generation != c.store.Identity().Generation {
		if err := c.store.SetCluster([16]byte(id), generation); err != nil {
			c.onFatal(fmt.Errorf("data directory: %w", err))
		}

		c.refreshMeta()
	}

	c.intros.follow(&u)

	for _, id := range u.Members {
		c.hangUp(id)
	}

	c.cfg.Applied(u)
	c.delivered.Store(u.Index)

	// Renew early after a takeover. Retried calls wait for the shard's next mirror, and only a renewal tells a new
	// leader that the shard needs one.
	if u.Type == ownership.TypeRecover && slices.ContainsFunc(u.Shards, func(s ShardState) bool { return s.Owner == c.id }) {
		wake(c.wakeLease)
	}
}

// hangUp fails the pending requests to a node that may no longer serve, so that their callers retry at the new
// owner.
func (c *Cluster) hangUp(id segue.NodeID) {
	away := false

	c.machine.View(func(t *ownership.Table) { away = !t.Serves(id, t.Members[id].Inc) })

	if away {
		c.Peers.HangUp(id)
	}
}

// becomeMember records the incarnation with which this node has joined.
func (c *Cluster) becomeMember(inc segue.Incarnation) error {
	if err := c.store.SetIncarnation(inc); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	c.inc.Store(uint64(inc))
	close(c.entered)

	return nil
}

// LeasedAt is [Cluster.Leased] for a caller that has just read the clock.
func (c *Cluster) LeasedAt(now int64) bool { return c.holder.Leased(now) }

// DoubtfulAt reports whether this node has been out of contact with the leader for long enough
// to have been fenced, with a 10% margin.
func (c *Cluster) DoubtfulAt(now int64) bool { return c.holder.Doubtful(now) }

// Outage returns the total time without a lease between this node's first and latest leases,
// in nanoseconds.
func (c *Cluster) Outage() int64 { return int64(c.holder.Outage()) }
