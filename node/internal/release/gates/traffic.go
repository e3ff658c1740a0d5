package gates

import (
	"cmp"
	"context"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Traffic holds the number of recent handler runs on each shard.
type Traffic map[segue.ShardID]float64

// Traffic asks all members. The result covers those that responded.
func (ev *Evaluator) Traffic(ctx context.Context) Traffic {
	ctx, cancel := context.WithTimeout(ctx, interval) // short, because this call delays the start of a rollout
	defer cancel()

	_, members := ev.view()
	readings, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m member) (reading, error) {
		return runsSource(ev.askRuns).read(ctx, m.Node, RunsRequest{Span: recently})
	})

	traffic := Traffic{}

	for _, reading := range readings {
		for _, handler := range reading.runs {
			for shard, counts := range handler.Shards {
				traffic[segue.ShardID(shard)] += counts.Runs()
			}
		}
	}

	return traffic
}

// Supplement picks a shard from the later stages of a rollout if those of the first stage have too few runs for
// the gates to reach a verdict. To limit the harm of a bad release, it picks the quietest shard with enough runs,
// or else the busiest. It reports false if no shard is needed or would help.
func (t Traffic) Supplement(first, later []segue.ShardID) (segue.ShardID, bool) {
	planned := 0.0
	for _, shard := range first {
		planned += t[shard]
	}

	if planned >= gate.Enough || len(later) == 0 {
		return 0, false
	}

	later = slices.SortedStableFunc(slices.Values(later), func(a, b segue.ShardID) int { return cmp.Compare(t[a], t[b]) })

	shard := later[len(later)-1]
	if i := slices.IndexFunc(later, func(id segue.ShardID) bool { return t[id] >= gate.Enough }); i >= 0 {
		shard = later[i]
	}

	return shard, t[shard] > planned
}
