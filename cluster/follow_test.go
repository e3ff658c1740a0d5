package cluster_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/history"
)

// Every node reports the same log events with the same indexes, so a reader that switches nodes sees each exactly
// once. A new leader is a log event; the loss of the leader is a hint.
func TestFollow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		leader, other := bed.pair(t, cluster.Config{})

		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()

		elected := func(e history.Event) bool { return e.Type == history.LeaderElected }
		joined := func(e history.Event) bool { return e.Type == history.MemberJoined && e.Node == name(other) }
		all := read(ctx, t, leader.Follow(0, false, nil), joined)

		if i := slices.IndexFunc(all, elected); all[0].Type != history.ClusterFormed || i < 0 || all[i].Node != name(leader) {
			t.Errorf("the history of the cluster is %v, want its formation and its leader in it", all)
		}

		half := read(ctx, t, other.Follow(0, true, nil), elected)
		half = append(half, read(ctx, t, leader.Follow(half[len(half)-1].Index, true, nil), joined)...)

		if diff := cmp.Diff(all, half); diff != "" {
			t.Errorf("read at both nodes (-want +got):\n%s", diff)
		}

		stop := make(chan struct{})
		f := other.Follow(all[len(all)-1].Index, true, stop)

		leader.crash(t)
		read(ctx, t, f, func(e history.Event) bool { return e.Type == history.LeaderLost && e.Index == 0 })
		close(stop)

		if events, more := f.Next(ctx); len(events) > 0 || more {
			t.Errorf("Next() of a node that stops = %v, %v", events, more)
		}
	})
}

func name(r *running) string {
	m, _ := r.member(r.ID())

	return m.Name
}

// read returns the events up to the first for which last is true. Hints are tested, but not returned.
func read(ctx context.Context, t *testing.T, f *cluster.Follower, last func(history.Event) bool) []history.Event {
	t.Helper()

	var all []history.Event

	for ctx.Err() == nil {
		events, _ := f.Next(ctx)
		for _, e := range events {
			if e.Index > 0 {
				all = append(all, e)
			}

			if last(e) {
				return all
			}
		}
	}

	t.Fatalf("the event did not come; there were %v", all)

	return nil
}
