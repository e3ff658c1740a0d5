package gates

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

func TestRunsMessages(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "runs_request", &RunsRequest{Span: baselineOfRollout, Revision: 2, After: "a.b"})
	wiretest.Message(t, "runs", &RunsResponse{More: true, Handlers: []packedRuns{
		{Name: "a.c", Shards: paired.Shards{nil, {300, 1, 2, 3}}.Pack(), Failure: "f", Rejection: "r", Faults: paired.Faults{Known: true}},
	}})
}

func TestRunsArePaged(t *testing.T) {
	t.Parallel()

	counter, counters := paired.NewCounter(), map[string]*paired.Counter{}
	counter.Succeed(ownership.MaxShards - 1)

	for i := range 80 {
		counters[fmt.Sprint(i)] = counter
	}

	ev, pages := &Evaluator{Counters: func() map[string]*paired.Counter { return counters }, Routes: &routestats.Stats{}}, 0
	ask := runsSource(func(ctx context.Context, _ segue.NodeID, q *RunsRequest) (*RunsResponse, error) {
		pages++

		return ev.ServeRuns(ctx, q)
	})

	got, err := ask.read(t.Context(), segue.NodeID{}, RunsRequest{Span: sinceStart})
	if err != nil || len(got.runs) != len(counters) || pages != 3 {
		t.Errorf("read %d handlers in %d pages: %v", len(got.runs), pages, err)
	}
}

func TestNothingIsJudgedWithoutABaseline(t *testing.T) {
	t.Parallel()

	ro := &ownership.Rollout{From: "old", To: "new", Gates: []string{"errors"}}
	members := []member{
		{Node: segue.NodeID{1}, Inc: 1, Release: ro.From},
		{Node: segue.NodeID{2}, Inc: 2, Release: ro.To},
	}

	e := newEvaluation(ro, nil)
	e.pairing = newPairing(1, func(_ context.Context, node segue.NodeID, _ *RunsRequest) (*RunsResponse, error) {
		if node == members[0].Node {
			return nil, segue.ErrRetry
		}

		return &RunsResponse{Handlers: []packedRuns{{Name: "a.b"}}}, nil
	})
	e.pairing.sample(t.Context(), ro, members, 0)

	for former, idle := range map[uint64]bool{0: true, 1000: false} {
		o := &gate.Observation{Old: gate.Turns{Took: []uint64{former}}, New: gate.Turns{Took: []uint64{200}}}
		if got := e.evaluate(t.Context(), ro, o, ""); got.Verdict != gate.NoData || got.Idle != idle || !strings.Contains(got.Why, "no node") {
			t.Errorf("with %d turns on the old release: %+v", former, got)
		}
	}
}

// Segue 0.7.0 takes a peer without these markers for an older one, and judges it by fewer rules.
func TestMarkersAreSent(t *testing.T) {
	t.Parallel()

	counters := func() map[string]*paired.Counter { return map[string]*paired.Counter{"a.b": paired.NewCounter()} }
	ev := &Evaluator{Counters: counters, Routes: &routestats.Stats{}}

	_, err := runsSource(func(ctx context.Context, _ segue.NodeID, q *RunsRequest) (*RunsResponse, error) {
		r, err := ev.ServeRuns(ctx, q)
		if err != nil || !q.Detailed || !r.Handlers[0].Faults.Known {
			t.Errorf("%+v got %+v, %v", q, r, err)
		}

		return r, err
	}).read(t.Context(), segue.NodeID{}, RunsRequest{Span: sinceStart, Routes: true})

	if r, _ := ev.ServeVerdict(t.Context(), &VerdictRequest{}); err != nil || !r.Seniority {
		t.Errorf("got %+v, %v", r, err)
	}
}

func TestHistoriesOfAllOldNodesAddUp(t *testing.T) {
	t.Parallel()

	login := paired.Route.Name("POST /login")
	p := newPairing(1, func(context.Context, segue.NodeID, *RunsRequest) (*RunsResponse, error) {
		return &RunsResponse{Handlers: []packedRuns{{Name: login, Shards: paired.Shards{{10}}.Pack()}}}, nil
	})
	p.sample(t.Context(), &ownership.Rollout{From: "old", To: "new"}, []member{
		{Inc: 1, Release: "old"}, {Inc: 2, Release: "old"},
	}, 0)

	if got := p.baseline(1).runs[login].Shards.Total().Runs(); got != 20 {
		t.Errorf("the baseline has %v requests, want 20", got)
	}
}
