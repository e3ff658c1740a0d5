package dataplane

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/control"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/operate/sampler"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
	"github.com/segue-cluster/segue/node/internal/storage/persist"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
)

// Plane runs the handoff driver and feeds it the ownership table in log order.
type Plane struct {
	Cluster        *cluster.Cluster
	Host           *host.Host
	Kinds          map[string]*kind.Kind // by name, without aliases
	Restorer       *persist.Restorer
	Writer         *durable.Writer // nil without durability
	Retainer       *retain.Service
	Memory         *memlimit.Governor
	Limits         func(kindName string) *handoff.Limits
	Lifecycle      *lifecycle.State
	Watches        *watch.Service
	Sampler        *sampler.Sampler
	Log            *slog.Logger
	HandoffTimeout time.Duration
	LatencyBudget  time.Duration
	Trace          func() handoff.Trace // called once, for the driver
	Outboxes       func() *handoff.Outboxes
	Blocked        func([]handoff.StuckTurn)
	Rights         func(*ownership.Table) // called before the driver acts on a table
	Fatal          func(error)            // stops the node

	generation atomic.Uint64      // copy of the table's generation
	offset     atomic.Uint64      // added to the generation in Token; see [notes.TokenOffset]
	stopDriver context.CancelFunc // stops the driver before the node stops
	ended      chan struct{}      // closed when the driver has stopped
	beginning  atomic.Bool        // entries wait until begin has returned, which may take as long as reading a checkpoint

	fedMu   sync.Mutex // guards the fields below
	fed     uint64     // the driver has seen the log up to this index
	cutting bool       // a checkpoint is being written, so entries wait in unfed
	unfed   []cluster.Update
}

// Run waits until this node is a member, then runs the data plane.
func (dp *Plane) Run(ctx context.Context) error {
	select {
	case <-dp.Cluster.Entered():
	case <-ctx.Done():
		return nil
	}

	err := dp.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Formed() })
	if err != nil {
		return nil // the node stops
	}

	self := handoff.Peer{Node: dp.Cluster.ID(), Inc: dp.Cluster.Inc()}
	dp.Watches.Start()

	arbiter := &control.Arbiter{Cluster: dp.Cluster, Log: dp.Log, Dropping: dp.Sampler.Dropping}

	cfg := handoff.Config{
		Self: self, Shards: dp.Cluster.Shards(), Host: dp.Host, Packer: dp.Host,
		Arbiter: arbiter, Switcher: arbiter, Announce: arbiter.Announce, DiskAllowance: dp.Cluster.DiskAllowance,
		Dial: func(ctx context.Context, id segue.NodeID) (net.Conn, error) {
			return dp.Cluster.Dial(ctx, id, transport.Handoff)
		},
		Blame:      dp.Sampler.Blame,
		HasRoom:    dp.hasRoom,
		Yielding:   dp.Cluster.Lapsing,
		Moment:     dp.Lifecycle.Moment,
		Limits:     dp.Limits,
		StartEmpty: func(kindName string) bool { k := dp.Kinds[kindName]; return k != nil && k.StartEmpty },
		Retell: func(kindName string, codec handoff.Codec, want uint32, reply *handoff.Body) {
			if k := dp.Kinds[kindName]; k != nil {
				k.ConvertReply(reply, codec, want)
			}
		},
		Changed:   dp.Watches.Changes.Changed,
		Delegated: dp.Host.Delegated,
		IdleTime:  dp.Host.IdleTime,
		Outboxes:  dp.Outboxes,
		Surrender: dp.Retainer.Surrender,
		Blocked:   dp.Blocked,
		Admit:     dp.Memory.AdmitState,

		AdmitMirrored: func(string) error { return dp.Memory.AdmitMirrored() },
		// The node's configuration keeps HandoffTimeout below the drain timeout, so that a stuck session ends
		// before the drain gives up.
		SessionTimeout: dp.HandoffTimeout, LatencyBudget: dp.LatencyBudget, Logger: dp.Log, Trace: dp.Trace(),
	}
	if dp.Writer != nil {
		cfg.Storage, cfg.Journal = dp.Writer.Storage(), dp.Writer
		cfg.AdmitMirrored = func(kindName string) error {
			return cmp.Or(dp.Writer.Reserve.AdmitMirrored(kindName), dp.Memory.AdmitMirrored())
		}
		// The store notices a slow disk before the Raft log does.
		cfg.DiskAllowance = func() time.Duration {
			return max(dp.Cluster.DiskAllowance(), 2*max(dp.Writer.Lag(), dp.Writer.LastCommit()))
		}
		cfg.Admit = func(bytes uint64) error {
			return cmp.Or(dp.Writer.Fault(), dp.Writer.Reserve.AdmitShard(), dp.Memory.AdmitState(bytes))
		}
	}

	d, err := handoff.NewDriver(cfg)
	if err != nil {
		return fmt.Errorf("handoff: %w", err)
	}

	dp.ended = make(chan struct{})

	ctx, dp.stopDriver = context.WithCancel(ctx)
	defer dp.stopDriver()

	defer close(dp.ended)

	if err := dp.begin(d); err != nil {
		return err
	}

	if err := d.Run(ctx); err != nil {
		return fmt.Errorf("handoff: %w", err)
	}

	return nil
}

// begin passes the current shard states to the driver, and publishes it so that Applied passes it later changes.
func (dp *Plane) begin(d *handoff.Driver) error {
	dp.Host.Attach(d, dp.Cluster.Shards())

	dp.Cluster.Table(dp.followGeneration)

	dp.beginning.Store(true) // the states below include every entry that Applied did not hold back
	defer dp.beginning.Store(false)

	index, states := dp.Cluster.States()
	dp.Restorer.Regroup(states, dp.Cluster.Shards())
	dp.Restorer.Begin(dp.Lifecycle)

	// The node has not offered its checkpoint yet. If it already owns a shard, the leader has assigned the shard without relying
	// on the checkpoint, and has recorded any loss.
	_ = dp.Restorer.SkipTo(states, d.Self())

	if err := dp.Restorer.Dir.LoadEarlier(); err != nil {
		return err // without a published driver, the node neither offers its shards nor writes a checkpoint
	}

	dp.fedMu.Lock()
	defer dp.fedMu.Unlock()

	dp.Cluster.Table(dp.Rights)

	for i := range states {
		dp.Restorer.Follow(d, &states[i], index)
	}

	d.Advanced(index)
	dp.fed = index
	dp.Lifecycle.Publish(d)

	dp.connectPeers()

	return nil
}

// Applied passes an applied log entry to the driver. It is called from one goroutine.
func (dp *Plane) Applied(u cluster.Update) {
	if dp.beginning.Load() { // waiting for fedMu instead would keep the clock of testing/synctest from advancing
		select {
		case <-dp.Lifecycle.Started:
		case <-dp.ended:
		}
	}

	dp.fedMu.Lock()
	defer dp.fedMu.Unlock()

	if dp.cutting {
		dp.unfed = append(dp.unfed, u)
	} else {
		dp.feed(u)
	}
}

// endCut passes on the entries that a checkpoint has held back, so that waiting callers go to the new owners.
func (dp *Plane) endCut() {
	dp.fedMu.Lock()
	defer dp.fedMu.Unlock()

	for _, u := range dp.unfed {
		dp.feed(u)
	}

	dp.cutting, dp.unfed = false, nil
}

// feed implements [Plane.Applied]. The caller holds dp.fedMu.
func (dp *Plane) feed(u cluster.Update) {
	d := dp.Lifecycle.Driver()
	if d == nil || u.Index <= dp.fed {
		return
	}

	dp.Cluster.Table(dp.Rights)
	dp.Restorer.Regroup(u.Shards, dp.Cluster.Shards())

	if u.Type == 0 { // a Raft snapshot, which may have raised the generation
		d.Skipped()
		dp.Cluster.Table(dp.followGeneration)

		if err := dp.Restorer.SkipTo(u.Shards, d.Self()); err != nil {
			dp.Fatal(err)
		}
	}

	if u.Type == ownership.TypeRolloutAdvance { // this command type also carries notes, so the offset may have changed
		dp.Cluster.Table(func(t *ownership.Table) { dp.offset.Store(notes.TokenOffset.Read(t).Value) })
	}

	for i := range u.Shards {
		dp.Restorer.Follow(d, &u.Shards[i], u.Index)
		dp.Watches.Changes.Moved(u.Shards[i].ID)
	}

	d.Advanced(u.Index)
	dp.fed = u.Index

	if len(u.Members) > 0 || u.Type == ownership.TypeRolloutStart {
		dp.connectPeers()
	}
}

// maxFullMesh is the largest cluster in which members connect to each other in advance. In a larger one, each
// connection is made on first use.
const maxFullMesh = 64

// connectPeers connects in advance to the nodes that may soon own shards. Otherwise a call during a rollout would
// wait for the connection, which takes many times longer than the call itself.
func (dp *Plane) connectPeers() {
	dp.Cluster.Table(func(t *ownership.Table) {
		if len(t.Members) > maxFullMesh {
			return
		}

		for id, m := range t.Members {
			if id != dp.Cluster.ID() && m.Hosting && !m.Fenced && !m.Draining {
				dp.Cluster.Peers.Connect(id)
			}
		}
	})
}

func (dp *Plane) followGeneration(t *ownership.Table) {
	dp.generation.Store(t.Generation)
	dp.offset.Store(notes.TokenOffset.Read(t).Value)
}

// Token is the fencing token of work done for a shard, as handlers and callers see it.
func (dp *Plane) Token(t view.Token) segue.Token {
	token := dp.StoreToken(t)
	token.Generation += dp.offset.Load()

	return token
}

// StoreToken is the fencing token of writes to the node's store.
func (dp *Plane) StoreToken(t view.Token) segue.Token {
	return segue.Token{Generation: dp.generation.Load(), Epoch: t.Epoch, Session: t.Session}
}

// Checkpoint stops the data plane and writes the node's processes to disk. It repeats a failed attempt until the context retrying is done.
func (dp *Plane) Checkpoint(retrying context.Context, d *handoff.Driver) (*persist.Checkpointer, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(retrying), persist.SettleTimeout)
	defer cancel()

	dp.stopDriver() // so that no handoff peer changes a process while the checkpoint is written

	select {
	case <-dp.ended:
	case <-ctx.Done():
	}

	c := &persist.Checkpointer{
		Dir:     dp.Restorer.Dir,
		Cluster: dp.Cluster,
		Driver:  d,
		Host:    dp.Host,
		Memory:  dp.Memory,
		Moment:  dp.Lifecycle.Moment,
		Log:     dp.Log,
	}

	// The checkpoint is one cut: no log entry may move a process between shards, or from Pending to the driver, until
	// it is final.
	c.Final = dp.endCut

	dp.fedMu.Lock()
	dp.cutting = true
	c.Pending = c.Dir.Pending()
	dp.fedMu.Unlock()

	if err := c.Save(ctx, retrying); err != nil {
		dp.endCut()

		return nil, err
	}

	return c, nil
}

// Mirrored returns the owned shards that need a mirror.
func (dp *Plane) Mirrored() []segue.ShardID {
	if dp.Lifecycle.Driver() == nil {
		return nil
	}

	return dp.Host.MirroredShards()
}

// hasRoom reports whether this node can keep the copies of mirrors that have ended. A draining node cannot be given their shards.
func (dp *Plane) hasRoom() (room bool) {
	dp.Cluster.Table(func(t *ownership.Table) { room = !t.Members[dp.Cluster.ID()].Draining })

	return room && dp.Memory.Headroom() == nil && (dp.Writer == nil || dp.Writer.Reserve.AdmitShard() == nil)
}
