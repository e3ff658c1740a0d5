package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// Assumed costs, which rehearsing a sample of the processes does not measure.
const (
	mirrorCPU      = 20 * time.Microsecond // on each node, to send a write to the mirror and confirm it
	bytesPerSecond = 100 << 20             // assumed bandwidth between two nodes
	pacedRatio     = 1.5                   // factor by which yielding to calls lengthens a move
)

// Shares of a node's CPUs.
const (
	bakeShare = 0.5 // the most that the bake may take without a warning
	leastFree = 0.1 // the least that remains for a move, however busy the node is
)

// A plannedMove is the move of one shard.
type plannedMove struct {
	shard     segue.ShardID
	to        segue.NodeID
	processes uint64
}

// An ownerLoad is what one owner has measured, and where its shards go.
type ownerLoad struct {
	LoadResponse

	name  string
	moves []plannedMove
}

// A targetLoad is the work that a rollout brings to one node.
type targetLoad struct {
	name    string
	cpus    int
	seconds float64 // duration of its moves if the node were otherwise idle
	bake    float64 // CPUs that the bake takes
}

// predict measures the owners and returns the forecast of a rollout with its warnings. The forecast is nil if a
// node does not answer.
func (pf *Checker) predict(ctx context.Context, moves []ownership.Move, counts census) (*admin.Forecast, []string) {
	byOwner, targets := map[segue.NodeID][]plannedMove{}, map[segue.NodeID]*targetLoad{}

	for w, moves := range pf.routes(moves) {
		targets[w.to] = &targetLoad{name: pf.Peers.NameOf(w.to)}

		for i, m := range moves {
			byOwner[w.from] = append(byOwner[w.from], plannedMove{m.Shard, m.To, counts.of(moves[i : i+1])})
		}
	}

	_, err := peer.All(ctx, slices.Collect(maps.Keys(targets)), func(ctx context.Context, _ int, id segue.NodeID) (struct{}, error) {
		a, err := OpHeadroom.Ask(ctx, pf.Peers, id, &HeadroomRequest{})
		if err == nil {
			targets[id].cpus = a.CPUs
		}

		return struct{}{}, err
	})
	if err != nil {
		return nil, nil
	}

	owners, err := peer.All(ctx, slices.Collect(maps.Keys(byOwner)), func(ctx context.Context, _ int, id segue.NodeID) (ownerLoad, error) {
		a, err := pf.askLoad(ctx, id, byOwner[id])
		if err != nil {
			return ownerLoad{}, err
		}

		return ownerLoad{*a, pf.Peers.NameOf(id), byOwner[id]}, nil
	})
	if err != nil {
		return nil, nil
	}

	return forecastOf(owners, targets)
}

// forecastOf computes the duration and CPU cost of a rollout. It assumes that an owner's writes are spread evenly
// over its shards.
func forecastOf(owners []ownerLoad, targets map[segue.NodeID]*targetLoad) (f *admin.Forecast, warnings []string) {
	f = &admin.Forecast{}

	for i := range owners {
		o := &owners[i]
		f.WritesPerSecond += o.Rate

		for _, m := range o.moves {
			t := targets[m.to]
			t.bake += o.Rate / float64(len(o.moves)) * (time.Duration(o.Write) + mirrorCPU).Seconds()
			t.seconds += o.seconds(m)
		}
	}

	for _, t := range targets {
		f.BakeCPUs, f.CPUs = f.BakeCPUs+t.bake, f.CPUs+t.cpus
		f.Seconds = max(f.Seconds, t.seconds/max(1-t.bake/float64(t.cpus), leastFree))

		if t.bake > bakeShare*float64(t.cpus) {
			warnings = append(warnings,
				fmt.Sprintf("at the present write rate, the bake would take %.1f of the %d CPUs of %s: add nodes or CPUs "+
					"to its release, keep large collections in a section.Map, or use --bake 0", t.bake, t.cpus, t.name))
		}
	}

	for i := range owners {
		o, drain := &owners[i], 0.0
		for _, m := range o.moves {
			drain += o.seconds(m)
		}

		f.Seconds, f.DrainSeconds = max(f.Seconds, drain), max(f.DrainSeconds, drain)

		if took, limit := time.Duration(drain*float64(time.Second)), time.Duration(o.DrainTimeout); took > limit {
			warnings = append(warnings, fmt.Sprintf("%s would need about %s to hand over its state, but its --drain-timeout is %s: "+
				"complete the rollout before you stop it", o.name, phrase.Duration(took), phrase.Duration(limit)))
		}
	}

	slices.Sort(warnings)

	return f, warnings
}

// seconds returns how long the move of a shard takes.
func (o *ownerLoad) seconds(m plannedMove) float64 {
	each := max(time.Duration(o.Move).Seconds(), float64(o.Bytes)/bytesPerSecond)
	if o.Rate > 0 {
		each *= pacedRatio
	}

	return each * float64(m.processes)
}
