package preflight

import (
	"context"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// census counts processes by shard and kind.
type census map[segue.ShardID]map[string]uint64

// countAll asks all owners how many processes they have.
func (pf *Checker) countAll(ctx context.Context) (census, error) {
	owners := map[segue.NodeID]bool{}

	pf.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Shards {
			if s := &t.Shards[i]; t.Live(s.Owner, s.OwnerInc) {
				owners[s.Owner] = true
			}
		}
	})

	answers, err := peer.All(ctx, slices.Collect(maps.Keys(owners)),
		func(ctx context.Context, _ int, owner segue.NodeID) (*CountResponse, error) {
			return askSource(ctx, pf, owner, func() (*CountResponse, error) { return OpCount.Ask(ctx, pf.Peers, owner, &CountRequest{}) })
		})
	if err != nil {
		return nil, err
	}

	counts := census{}

	for _, a := range answers {
		for _, c := range a.Counts {
			if counts[c.Shard] == nil {
				counts[c.Shard] = map[string]uint64{}
			}

			counts[c.Shard][c.Kind] = c.N
		}
	}

	return counts, nil
}

// of returns the number of processes in the moved shards.
func (c census) of(moves []ownership.Move) uint64 {
	n := uint64(0)

	for _, m := range moves {
		for _, k := range c[m.Shard] {
			n += k
		}
	}

	return n
}

// OpCount is answered by [Checker.ServeCount].
const OpCount = peer.Op[CountRequest, CountResponse](peer.MethodCount)

// ServeCount counts the processes that this node owns, by shard and kind.
func (pf *Checker) ServeCount(ctx context.Context, _ *CountRequest) (*CountResponse, error) {
	a := &CountResponse{}

	for i := range pf.Cluster.Shards() {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}

		shard, kinds := segue.ShardID(i), map[string]int{}

		pf.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
			if r.View().Owner == pf.Lifecycle.Driver().Self() {
				kinds = r.CountKinds()
			}
		})

		for _, kind := range slices.Sorted(maps.Keys(kinds)) {
			a.Counts = append(a.Counts, processCount{Shard: shard, Kind: kind, N: uint64(kinds[kind])})
		}
	}

	return a, nil
}

// ofRelease returns the number of processes that the nodes of a release own, by kind.
func (pf *Checker) ofRelease(c census, release string) map[string]uint64 {
	kinds := map[string]uint64{}

	pf.Cluster.Table(func(t *ownership.Table) {
		for shard, counts := range c {
			if t.Members[t.Shards[shard].Owner].Release == release {
				for kind, count := range counts {
					kinds[kind] += count
				}
			}
		}
	})

	return kinds
}

// CountRequest asks a node how many processes it owns.
type CountRequest struct{}

// The CountResponse has the processes of this node by shard and kind.
type CountResponse struct {
	Counts []processCount `msgpack:"c"`
}

type processCount struct {
	Shard segue.ShardID `msgpack:"s"`
	Kind  string        `msgpack:"k"`
	N     uint64        `msgpack:"n"`
}
