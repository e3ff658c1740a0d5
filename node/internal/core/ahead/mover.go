package ahead

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

const noteTimeout = 5 * time.Second

// A Mover follows the rollouts for one node.
type Mover struct {
	// Expects reports whether the node's release is about to start its own rollout; optional.
	Expects func() bool

	cluster   *cluster.Cluster
	contracts *peer.Contracts
	expediter *Expediter
	clock     func() int64
	log       *slog.Logger
	count     func(name string)

	view   atomic.Pointer[view]
	warned syncmap.Map // the names of the messages and replies whose dropped values were logged

	held syncmap.Map // segue.ShardID -> when a turn in it was first held back on this course, by the clock

	wake   chan struct{}
	mu     sync.Mutex // guards wanted
	wanted map[segue.ShardID]segue.Revision
}

// A view is a course, with what it means for this node.
type view struct {
	course

	// While shards leave this node's release, their destination lacks the parts in lost, and has those in gained.
	destination  *contract.Contract
	lost, gained contract.Gap
	// While they come to it in an ordered rollout, their origin has the parts in removed.
	removed contract.Gap
}

// NewMover returns a mover. It calls count with the name of each message or reply that loses a value.
func NewMover(
	c *cluster.Cluster, contracts *peer.Contracts, e *Expediter, clock func() int64, log *slog.Logger, count func(name string),
) *Mover {
	m := &Mover{
		cluster: c, contracts: contracts, expediter: e, clock: clock, log: log, count: count,
		wake: make(chan struct{}, 1), wanted: map[segue.ShardID]segue.Revision{},
	}
	m.view.Store(&view{})

	return m
}

// Follow keeps the view of the rollouts current, until ctx is done.
func (m *Mover) Follow(ctx context.Context) {
	for {
		changed := m.cluster.Changed()
		v, own := &view{}, m.contracts.Own

		m.cluster.Table(func(t *ownership.Table) { v.course = courseOf(t) })

		if v.active && v.from == own.Release {
			v.destination = m.contracts.OfRelease(v.to)
		}

		if v.destination != nil {
			v.lost, v.gained = own.Beyond(v.destination), v.destination.Beyond(own)
		}

		if origin := m.contracts.OfRelease(v.from); v.active && v.ordered && v.to == own.Release && origin != nil {
			v.removed = origin.Beyond(own)
		}

		if last := m.view.Swap(v); last.revision != v.revision || last.to != v.to {
			m.held.Clear()
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// Need asks for a shard, which the caller believes to be on owner, to come to this node's release.
func (m *Mover) Need(ctx context.Context, shard segue.ShardID, owner segue.NodeID) Prospect {
	release := m.contracts.Own.Release

	c, p := m.prospect(release, shard, owner)
	started := c.active && (c.to == release || c.from == release)

	if p == Stays && !started && ctx.Value(hookKey{}) == nil && m.Expects != nil && m.Expects() {
		p = Expected

		m.cluster.Table(func(t *ownership.Table) {
			hook := notes.Hooks.Of(t.NextRevision(), admin.BeforeMove).Read(t).Value
			if hook.State == admin.HookPending || hook.State == admin.HookRunning {
				p = Prepared
			}
		})
	}

	m.request(&c, p, shard, owner)

	return p
}

// prospect reads the table, which may be newer than the view.
func (m *Mover) prospect(release string, shard segue.ShardID, owner segue.NodeID) (c course, p Prospect) {
	profiles := m.cluster.Restricted()

	m.cluster.Table(func(t *ownership.Table) {
		if _, member := t.Members[m.cluster.ID()]; member { // the table of a node that has left is frozen
			c = courseOf(t)
			p = c.prospect(t.WithProfiles(profiles), release, shard, owner)
		}
	})

	return c, p
}

// request asks the leader to assign a shard, or its owner to move it soon, as its prospect requires.
func (m *Mover) request(c *course, p Prospect, shard segue.ShardID, owner segue.NodeID) {
	if p == Assigned || p == Moving {
		m.expediter.await(shard, owner)
	}

	if p != Wanted {
		return
	}

	m.mu.Lock()
	m.wanted[shard] = c.revision
	m.mu.Unlock()

	wake.Signal(m.wake)
}

// Run tells the leader which shards are wanted, until ctx is done. A failure needs no retry, since waiting calls ask again.
func (m *Mover) Run(ctx context.Context) {
	for {
		select {
		case <-m.wake:
			if err := m.announce(ctx); err != nil {
				m.log.DebugContext(ctx, "failed to request shards ahead of their stage", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (m *Mover) announce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()

	m.mu.Lock()
	wanted := m.wanted
	m.wanted = map[segue.ShardID]segue.Revision{}
	m.mu.Unlock()

	if len(wanted) == 0 {
		return nil
	}

	revision := slices.Max(slices.Collect(maps.Values(wanted)))
	note := notes.Needed.Of(revision).Current(m.cluster)

	if !note.Found {
		m.log.InfoContext(ctx, "calls need the new release; moving their shards ahead of the stage", "rollout", revision)
	}

	_, err := note.Update(ctx, m.cluster, slices.AppendSeq(note.Value, maps.Keys(wanted)))

	return err
}

type hookKey struct{}

// WithinHook marks the context of a hook. Its calls do not wait for a rollout to start, because the rollout waits for them.
func WithinHook(ctx context.Context) context.Context { return context.WithValue(ctx, hookKey{}, true) }

// Drop decides whether an older owner may run a message without some of its values. It may not if the clients have left this
// node's release, because no sound service depends on that. Otherwise the loss is counted.
func (m *Mover) Drop(message string) error {
	if v := m.view.Load(); v.ordered && v.from == m.contracts.Own.Release {
		return fmt.Errorf("the owner's older release would ignore a field of %s: %w", message, segue.ErrNotYetServed)
	}

	m.Dropped(message)

	return nil
}

// Dropped counts a message or reply that lacks values because of an older owner, and logs the first.
func (m *Mover) Dropped(name string) {
	m.count(name)

	if _, again := m.warned.LoadOrStore(name, true); !again {
		m.log.Warn("an owner on another release lacks fields of a message or reply, and runs the call without them", "name", name,
			"next", "deploy with a rollout that no operator holds, or mark the message's fields with node.MustUnderstand")
	}
}
