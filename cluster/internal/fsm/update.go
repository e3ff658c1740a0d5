package fsm

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
)

// An Update is what one entry of the log changed on this node.
type Update struct {
	Index   uint64
	Type    ownership.Type
	Shards  []ShardState
	Members []segue.NodeID // members whose record changed
	// Formed is set on the first update in which the cluster's shards exist.
	Formed bool
	// Left is the start token of the member that the entry removed, or 0.
	Left uint64
}

// ShardState is the record of a shard after an entry, with the status of the nodes that it names.
type ShardState = shardstate.ShardState

// publish updates the routes, queues an [Update] and wakes the goroutines that wait for a change. The lock is
// held.
func (m *Machine) publish(index uint64, at time.Time, t ownership.Type, r *ownership.Result, left uint64) {
	touched := map[segue.ShardID]bool{}
	for _, c := range r.Changes {
		touched[c.Shard] = true
	}

	for _, id := range changedLosses(m.table, t, r) {
		touched[id] = true
	}

	if len(r.Members) > 0 || t == ownership.TypeSetLevel {
		for id, s := range m.table.All() {
			// A shard's state includes the status of its nodes, so it changes with them.
			if t == ownership.TypeSetLevel || slices.ContainsFunc(r.Members, func(n segue.NodeID) bool {
				return s.Owner == n || s.Assigned == n || s.AssignedMirror == n || s.Mirror.Node == n ||
					(s.Session.ID != 0 && (s.Session.From == n || s.Session.To == n))
			}) {
				touched[id] = true
			}
		}
	}

	formed := m.table.Formed() && m.routes.Load() == nil
	if formed {
		routes := make([]atomic.Pointer[Route], len(m.table.Shards))
		for i := range routes {
			routes[i].Store(&Route{})
			touched[segue.ShardID(i)] = true
		}

		m.routes.Store(&routes)
	}

	u := Update{Index: index, Type: t, Members: r.Members, Formed: formed, Left: left}

	for id := range touched {
		u.Shards = append(u.Shards, shardstate.Of(m.table, id))
	}

	sortStates(u.Shards)
	m.updateRoutes(u.Shards)

	m.push(u)

	if m.hooks.Applied != nil {
		m.hooks.Applied(m.table, at)
	}

	close(m.changed)
	m.changed = make(chan struct{})
}

// sortStates orders quarantined processes first, then shards, then processes that have rejoined their shards. The
// data plane applies the states in this order, so that it never has a process both in its home shard and in
// quarantine.
func sortStates(states []ShardState) {
	rank := func(s *ShardState) int {
		switch {
		case s.Process != (segue.Address{}):
			return 0
		case shardstate.Isolated(s):
			return 2
		}

		return 1
	}

	slices.SortFunc(states, func(a, b ShardState) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(a.ID, b.ID))
	})
}

func (m *Machine) push(u Update) {
	m.queueMu.Lock()
	m.queue = append(m.queue, u)
	m.queueMu.Unlock()

	select {
	case m.ready <- struct{}{}:
	default:
	}
}

// Deliver hands the updates to f, in order, until ctx is done.
func (m *Machine) Deliver(ctx context.Context, f func(Update)) {
	for {
		select {
		case <-m.ready:
		case <-ctx.Done():
			return
		}

		m.queueMu.Lock()
		batch := m.queue
		m.queue = nil
		m.queueMu.Unlock()

		for _, u := range batch {
			f(u)
		}
	}
}

// States returns the last applied index and the state of every shard.
func (m *Machine) States() (uint64, []ShardState) {
	m.mu.RLock()
	defer m.mu.RUnlock()

	var states []ShardState
	for id := range m.table.All() {
		states = append(states, shardstate.Of(m.table, id))
	}

	sortStates(states)

	return m.table.Index, states
}
