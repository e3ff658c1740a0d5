package preflight

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Limits of the measurement of an owner's load.
const (
	watchTime     = 500 * time.Millisecond
	costTime      = 200 * time.Millisecond // for each call of meanCosts, which measures at least one process
	costShards    = 8
	costsOfAShard = 8
)

// The bodies of [OpLoad]. They are part of the wire format.
type (
	// LoadRequest asks an owner for its write rate, and what a rollout to a node would cost.
	LoadRequest struct {
		To     segue.NodeID    `msgpack:"t"`
		Shards []segue.ShardID `msgpack:"s"` // the shards to sample
	}
	// LoadResponse has the measurements of one owner. Times are in nanoseconds.
	LoadResponse struct {
		Rate         float64 `msgpack:"r"` // writes a second
		Write        int64   `msgpack:"w"` // mean time to encode a written process in the bake
		Move         int64   `msgpack:"m"` // mean time to encode, convert and decode a process
		Bytes        int64   `msgpack:"b"` // mean size of its record
		DrainTimeout int64   `msgpack:"d"`
	}
)

// costs holds the measurements of one process, or the means of several.
type costs struct {
	write, move time.Duration
	bytes       int
}

// OpLoad is answered by [Checker.ServeLoad].
const OpLoad = peer.Op[LoadRequest, LoadResponse](peer.MethodLoad)

// ServeLoad watches this node's writes, and rehearses some written and some random processes.
func (pf *Checker) ServeLoad(ctx context.Context, q *LoadRequest) (*LoadResponse, error) {
	x, done, err := pf.newRehearser(ctx, nil, ownership.Move{To: q.To})
	if err != nil {
		return nil, err
	}
	defer done()

	began := time.Now()
	writes := pf.Stats.WatchWrites(ctx, watchTime)
	rate := float64(writes.Count) / max(time.Since(began), watchTime).Seconds()

	written, err := x.meanCosts(ctx, writes.Sample)
	if err != nil {
		return nil, err
	}

	moved, err := x.meanCosts(ctx, pf.someProcesses(q.Shards))
	if err != nil {
		return nil, err
	}

	return &LoadResponse{
		Rate: rate, Write: int64(written.write), Move: int64(moved.move), Bytes: int64(moved.bytes),
		DrainTimeout: int64(pf.DrainTimeout),
	}, nil
}

// someProcesses returns random processes of those shards that this node still owns.
func (pf *Checker) someProcesses(shards []segue.ShardID) (some []segue.Address) {
	for _, shard := range shards[:min(len(shards), costShards)] {
		list, _ := pf.processesAfter(shard, "")

		for range min(len(list), costsOfAShard) {
			some = append(some, list[rand.IntN(len(list))])
		}
	}

	rand.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })

	return some
}

// meanCosts rehearses as many of the processes as the time allows.
func (x *rehearser) meanCosts(ctx context.Context, list []segue.Address) (sum costs, _ error) {
	n, until := 0, time.Now().Add(costTime)

	for _, addr := range list {
		if n > 0 && time.Now().After(until) {
			break
		}

		c, ok, _ := x.prepare(ctx, addr) // a process that has left is skipped
		if !ok {
			continue
		}

		results, err := x.try(ctx, []rehearsed{c})
		if err != nil {
			return sum, err
		}

		r := results[0]
		sum = costs{sum.write + time.Duration(r.Write), sum.move + c.pause + time.Duration(r.Took), sum.bytes + len(c.record)}
		n++
	}

	n = max(n, 1)

	return costs{sum.write / time.Duration(n), sum.move / time.Duration(n), sum.bytes / n}, nil
}

// askLoad asks an owner for its load and the cost of the given moves, which must not be empty.
func (pf *Checker) askLoad(ctx context.Context, owner segue.NodeID, moves []plannedMove) (*LoadResponse, error) {
	q := &LoadRequest{To: moves[0].to}
	for _, m := range moves {
		if m.processes > 0 && len(q.Shards) < costShards {
			q.Shards = append(q.Shards, m.shard)
		}
	}

	return OpLoad.Ask(ctx, pf.Peers, owner, q)
}
