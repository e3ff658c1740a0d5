package api

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// censusTimeout limits the wait of a dashboard page for the process counts of other nodes.
const censusTimeout = 3 * time.Second

// Trend implements [dashboard.Meter].
func (b *Backend) Trend(revision segue.Revision) stats.Trend { return b.Gates.Trend(revision) }

// Load implements [dashboard.Meter].
func (b *Backend) Load(ctx context.Context, node segue.NodeID) (stats.Load, bool) {
	return b.Gates.Load(ctx, node)
}

// Census implements [dashboard.Meter].
func (b *Backend) Census(ctx context.Context) []stats.Count {
	ctx, cancel := context.WithTimeout(ctx, censusTimeout)
	defer cancel()

	// A node that fails to answer is left out.
	counts, _ := peer.All(ctx, b.hosts(), func(ctx context.Context, _ int, m ownership.Member) (list []stats.Count, _ error) {
		r, err := preflight.OpCount.Ask(ctx, b.Peers, m.Node, &preflight.CountRequest{})
		if err != nil {
			return nil, err
		}

		kinds := map[string]uint64{}
		for _, c := range r.Counts {
			kinds[c.Kind] += c.N
		}

		for _, kind := range slices.Sorted(maps.Keys(kinds)) {
			list = append(list, stats.Count{Node: m.Name, Kind: kind, Processes: kinds[kind]})
		}

		return list, nil
	})

	return slices.Concat(counts...)
}
