package ahead

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

const (
	// An owner that does not respond delays the requests to the others by at most this.
	expediteTimeout = 500 * time.Millisecond
	// The pause between two rounds of requests, so that their rate does not grow with the number of waiting calls.
	expeditePause = 10 * time.Millisecond
)

// The bodies of [OpExpedite]. They are part of the wire format.
type (
	// ExpediteRequest names shards for whose moves calls wait.
	ExpediteRequest struct {
		Shards []segue.ShardID `msgpack:"s"`
	}
	// ExpediteResponse has no fields.
	ExpediteResponse struct{}
)

// OpExpedite is answered by [Expediter.Serve].
const OpExpedite = peer.Op[ExpediteRequest, ExpediteResponse](peer.MethodExpedite)

// An Expediter tells the owners of assigned shards that calls wait for them. Otherwise a call would wait for all shards that are
// to move before its own.
type Expediter struct {
	peers  *peer.Client
	driver func() *handoff.Driver

	wake    chan struct{}
	mu      sync.Mutex                     // guards awaited
	awaited map[segue.ShardID]segue.NodeID // with their owners
}

// NewExpediter returns an expediter. The result of driver is nil until the node has started.
func NewExpediter(peers *peer.Client, driver func() *handoff.Driver) *Expediter {
	return &Expediter{peers: peers, driver: driver, wake: make(chan struct{}, 1), awaited: map[segue.ShardID]segue.NodeID{}}
}

func (e *Expediter) await(shard segue.ShardID, owner segue.NodeID) {
	e.mu.Lock()
	e.awaited[shard] = owner
	e.mu.Unlock()

	wake.Signal(e.wake)
}

// Run sends the requests until ctx is done.
func (e *Expediter) Run(ctx context.Context) {
	for clock.Pause(ctx, expeditePause) {
		select {
		case <-e.wake:
			e.send(ctx)
		case <-ctx.Done():
		}
	}
}

func (e *Expediter) send(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, expediteTimeout)
	defer cancel()

	byOwner := map[segue.NodeID][]segue.ShardID{}

	e.mu.Lock()
	for shard, owner := range e.awaited {
		byOwner[owner] = append(byOwner[owner], shard)
	}

	clear(e.awaited)
	e.mu.Unlock()

	ask := func(ctx context.Context, _ int, owner segue.NodeID) (*ExpediteResponse, error) {
		return OpExpedite.Ask(ctx, e.peers, owner, &ExpediteRequest{Shards: byOwner[owner]})
	}

	// A failure needs no retry, since waiting calls ask again.
	_, _ = peer.All(ctx, slices.Collect(maps.Keys(byOwner)), ask)
}

// Serve passes the shards to this node's driver.
func (e *Expediter) Serve(_ context.Context, q *ExpediteRequest) (*ExpediteResponse, error) {
	if d := e.driver(); d != nil {
		for _, shard := range q.Shards {
			d.Expedite(shard)
		}
	}

	return &ExpediteResponse{}, nil
}
