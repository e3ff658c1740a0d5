package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/statescan"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
)

// The wire format of [OpRank].
type (
	// RankRequest asks a node to measure its processes for Window, and to list the busiest, slowest and largest.
	RankRequest struct {
		Window time.Duration `msgpack:"w"`
		Limit  int           `msgpack:"l"`
	}
	// RankResponse is sent at the end of the window.
	RankResponse struct {
		Ranking   turnstats.Ranking `msgpack:"r"`
		Processes uint64            `msgpack:"p"`
	}
)

// OpRank is answered by [Backend.ServeRank].
const OpRank = peer.Op[RankRequest, RankResponse](peer.MethodRank)

// ServeRank answers a [RankRequest].
func (b *Backend) ServeRank(ctx context.Context, r *RankRequest) (*RankResponse, error) {
	if err := b.Lifecycle.Wait(ctx); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, min(r.Window, admin.MaxTopWindow))
	defer cancel()

	sizes := func(ctx context.Context, found func(segue.Address, int)) { statescan.Sizes(ctx, b.Host, found) }

	ranking, err := b.Stats.Rank(ctx, sizes, min(max(r.Limit, 1), admin.MaxTopLimit))
	a := &RankResponse{Ranking: ranking}

	for _, n := range b.Lifecycle.Counts() {
		a.Processes += n
	}

	return a, err
}

// Top implements [httpapi.AdminBackend].
func (b *Backend) Top(ctx context.Context, window time.Duration, limit int) admin.Top {
	t, request := admin.Top{WindowMS: window.Milliseconds()}, &RankRequest{Window: window, Limit: limit}

	t.Errors = askEach(ctx, b.Peers, b.hosts(), window+troubleTimeout, OpRank, request, func(node string, r *RankResponse) {
		t.Sized += r.Ranking.Sized
		t.Processes += r.Processes
		t.Busiest = append(t.Busiest, loadsOf(r.Ranking.Busiest, node, window)...)
		t.Slowest = append(t.Slowest, loadsOf(r.Ranking.Slowest, node, window)...)

		for _, s := range r.Ranking.Largest {
			t.Largest = append(t.Largest, admin.ProcessSize{Process: s.Process, Node: node, Bytes: s.Bytes})
		}
	})

	t.Busiest = highest(t.Busiest, limit, func(l admin.ProcessLoad) float64 { return l.TurnsPerSecond })
	t.Slowest = highest(t.Slowest, limit, func(l admin.ProcessLoad) float64 { return l.MeanMS })
	t.Largest = highest(t.Largest, limit, func(s admin.ProcessSize) uint64 { return s.Bytes })

	return t
}

func loadsOf(list []turnstats.Activity, node string, window time.Duration) (loads []admin.ProcessLoad) {
	const millisecond = float64(time.Millisecond)

	for _, a := range list {
		loads = append(loads, admin.ProcessLoad{
			Process: a.Process, Node: node, TurnsPerSecond: float64(a.Turns) / window.Seconds(),
			MeanMS: float64(a.Mean()) / millisecond, MaxMS: float64(a.Longest) / millisecond, Message: a.Message,
		})
	}

	return loads
}

// highest sorts a list by a value, descending, and truncates it.
func highest[T any, V cmp.Ordered](list []T, limit int, value func(T) V) []T {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(value(b), value(a)) })

	return list[:min(len(list), limit)]
}
