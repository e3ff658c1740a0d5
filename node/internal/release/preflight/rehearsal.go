package preflight

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// progressInterval is the time between two progress reports of a rehearsal.
const progressInterval = 500 * time.Millisecond

// A rehearsal coordinates the conversion of copies to another release and back, one request at a time at each owner.
// It holds all progress. Owners keep none between requests, so their work ends when the requests stop.
type rehearsal struct {
	svc   *Checker
	began time.Time
	slice time.Duration // time limit of one request
	until time.Time     // deadline if only a sample is rehearsed; zero for a full rehearsal
	// compare is the template of the requests to owners, or nil if behavior is not compared.
	compare  *AnswersRequest
	accepted answers.Accepted

	mu     sync.Mutex // guards the fields below
	report admin.Rehearsal
	kinds  map[string]*kindReport
	tally  answers.Tally
	busy   map[route][]string // processes that were too busy to copy; retried and counted later
	served time.Time          // when an owner last answered
}

func (pf *Checker) newRehearsal(from, to string) *rehearsal {
	return &rehearsal{
		svc: pf, began: time.Now(), slice: MaxSlice, kinds: map[string]*kindReport{},
		busy: map[route][]string{}, served: time.Now(),
		report: admin.Rehearsal{From: from, To: to, Result: admin.RehearsalRuns},
	}
}

// Rehearse converts a copy of every process that a rollout would move, and compares what the
// handlers of both releases do with it.
func (pf *Checker) Rehearse(
	ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal),
) (admin.Rehearsal, error) {
	compare := &AnswersRequest{Values: r.Values}
	for _, m := range r.Samples() {
		compare.Messages = append(compare.Messages, GivenMessage{Kind: m.Kind, Handler: m.Handler, JSON: m.Message})
	}

	return pf.rehearse(ctx, r.To, compare, progress)
}

// RehearseConversion is [Checker.Rehearse] without running any handler.
func (pf *Checker) RehearseConversion(ctx context.Context, to string, progress func(admin.Rehearsal)) (admin.Rehearsal, error) {
	return pf.rehearse(ctx, to, nil, progress)
}

func (pf *Checker) rehearse(
	ctx context.Context, to string, compare *AnswersRequest, progress func(admin.Rehearsal),
) (admin.Rehearsal, error) {
	from, legs, err := pf.forecast(ctx, to, nil)
	if err == nil {
		err = pf.checkRehearsal(ctx, to)
	}

	if err != nil {
		return admin.Rehearsal{}, err
	}

	counts, err := pf.countAll(ctx)
	if err != nil {
		return admin.Rehearsal{}, err
	}

	moves, err := pf.withOmitted(movesOf(legs), to)
	if err != nil {
		return admin.Rehearsal{}, err
	}

	x := pf.newRehearsal(from, to)
	x.report.Processes, x.compare = counts.of(moves), compare

	if compare != nil {
		compare.Census = map[string]uint64{}

		for _, m := range moves {
			for kind, n := range counts[m.Shard] {
				compare.Census[kind] += n
			}
		}

		pf.Cluster.Table(func(t *ownership.Table) { x.accepted = answers.AcceptedFor(t, to) })
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		x.run(ctx, moves)
	}()

	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			progress(x.state())
		case <-done:
			return x.result(ctx, moves), nil
		}
	}
}

// forecast returns the release that most shards would leave, and the moves of each stage of a rollout.
func (pf *Checker) forecast(ctx context.Context, to string, stages []int) (from string, legs []rollout.Leg, err error) {
	// Request a bake, so that shards get the same targets as in a rollout that has one.
	req := rollout.Request{ID: segue.NewNodeID().String(), To: to, Bake: rollout.MaxBake}
	req.Stages, err = StagesOf(stages)
	if err != nil {
		return "", nil, err
	}

	var table *ownership.Table

	pf.Cluster.Table(func(t *ownership.Table) { table = t.Clone() })

	table.Profiles = map[segue.NodeID]ownership.Profile{}
	for _, m := range pf.Cluster.Survey(ctx) {
		table.Profiles[m.Node] = m.Profile
	}

	if ro, active := table.Active(); active && ro.Phase == ownership.Baking {
		ro.Phase = ownership.Completed // an operator can finalize the bake at any time
	}

	start, err := rollout.Start(table, req, 0)
	if err != nil {
		return "", nil, err
	}

	legs, err = rollout.Forecast(table, req)

	return start.From, legs, err
}

func movesOf(legs []rollout.Leg) []ownership.Move {
	var moves []ownership.Move
	for _, leg := range legs {
		moves = append(moves, leg.Moves...)
	}

	return moves
}

// withOmitted adds the shards that a forecast omits because they cannot move yet, such as those whose owners are absent. The rehearsal
// asks whoever owns them at their turn, or reports them as unfinished.
func (pf *Checker) withOmitted(moves []ownership.Move, to string) (_ []ownership.Move, err error) {
	planned := map[segue.ShardID]bool{}
	for _, m := range moves {
		planned[m.Shard] = true
	}

	pf.Cluster.Table(func(t *ownership.Table) {
		targets := placement.Eligible(t, placement.OfRelease(to))
		if len(targets) == 0 {
			err = fmt.Errorf("no node of release %q accepts shards: %w", to, segue.ErrRetry)

			return
		}

		for i := range t.Shards {
			if id := segue.ShardID(i); !planned[id] && t.Members[t.Shards[i].Owner].Release != to {
				moves = append(moves, ownership.Move{Shard: id, To: targets[i%len(targets)]})
			}
		}
	})

	return moves, err
}

// A route is the source and the target of a move.
type route struct{ from, to segue.NodeID }

// routes groups moves by source and target.
func (pf *Checker) routes(moves []ownership.Move) map[route][]ownership.Move {
	ways := map[route][]ownership.Move{}

	pf.Cluster.Table(func(t *ownership.Table) {
		for _, m := range moves {
			w := route{t.Shards[m.Shard].Owner, m.To}
			ways[w] = append(ways[w], m)
		}
	})

	return ways
}

// askOwner has an owner rehearse part of a shard. It also asks for a comparison of handler behavior, if x.compare
// is set.
func (x *rehearsal) askOwner(ctx context.Context, owner segue.NodeID, q *RehearseRequest) (*AnswersResponse, error) {
	if x.compare != nil {
		compare := *x.compare

		x.mu.Lock()
		compare.Rehearse, compare.Known = *q, x.tally.Counts()
		x.mu.Unlock()

		return OpAnswers.Ask(ctx, x.svc.Peers, owner, &compare)
	}

	r, err := OpRehearse.Ask(ctx, x.svc.Peers, owner, q)
	if err != nil {
		return nil, err
	}

	return &AnswersResponse{Rehearsed: *r}, nil
}

// add merges an owner's results into the report.
func (x *rehearsal) add(a *RehearseResponse, compared *answers.Tally) error {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.tally.Merge(compared)

	for i := range a.Kinds {
		t := &a.Kinds[i]
		x.tally.SkipKind(t.Kind, "the process could not be copied", t.Skipped)

		k := x.kinds[t.Kind]
		if k == nil {
			k = &kindReport{Kind: t.Kind}
			x.kinds[t.Kind] = k
		}

		if err := k.merge(t); err != nil {
			return fmt.Errorf("kind %s: %w", t.Kind, err)
		}
	}

	for _, f := range a.Failures {
		if len(x.report.Failures) == maxFailures {
			break
		}

		x.report.Failures = append(x.report.Failures, admin.RehearsalFailure{
			Process: f.Process, Class: f.Class, From: uint32(f.From), To: uint32(f.To), Op: f.Op, Field: f.Field, Reason: f.Reason,
		})
	}

	return nil
}

// leave records a part of the rehearsal that was not completed.
func (x *rehearsal) leave(format string, args ...any) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if len(x.report.Unfinished) < maxFailures {
		x.report.Unfinished = append(x.report.Unfinished, fmt.Sprintf(format, args...))
	}
}

// state returns the report so far.
func (x *rehearsal) state() admin.Rehearsal {
	x.mu.Lock()
	defer x.mu.Unlock()

	r := x.report
	r.Seconds = time.Since(x.began).Seconds()
	r.Unfinished, r.Unseen = slices.Clone(r.Unfinished), slices.Clone(r.Unseen)
	r.Failures = slices.SortedFunc(slices.Values(r.Failures), func(a, b admin.RehearsalFailure) int {
		return cmp.Compare(a.Process, b.Process)
	})

	for _, name := range slices.Sorted(maps.Keys(x.kinds)) {
		k := x.kinds[name]
		r.Rehearsed += k.Passed + k.Changed + k.Failed + k.Parked
		r.Kinds = append(r.Kinds, admin.RehearsedKind{
			Kind: name, Passed: k.Passed, Changed: k.Changed, Failed: k.Failed, Parked: k.Parked, Ended: k.Ended, Skipped: k.Skipped,
			Bytes: k.Bytes, Largest: k.Largest, Process: k.Which, PauseMS: PauseOf(&k.pauses),
		})
	}

	return r
}

// result returns the final report. It counts the processes again, to reveal those that were created after their
// shard was rehearsed.
func (x *rehearsal) result(ctx context.Context, moves []ownership.Move) admin.Rehearsal {
	if counts, err := x.svc.countAll(ctx); err != nil {
		x.leave("final process count: %v", err)
	} else {
		x.report.Processes = counts.of(moves)
	}

	return x.judged()
}

// judged returns the report so far with a verdict.
func (x *rehearsal) judged() admin.Rehearsal {
	r := x.state()
	r.Result = admin.RehearsalPassed

	if x.compare != nil {
		r.Answers = new(x.tally.Report(x.accepted))
	}

	if len(r.Unfinished) > 0 {
		r.Result = admin.RehearsalIncomplete
	}

	for _, k := range r.Kinds {
		if k.Failed+k.Changed > 0 {
			r.Result = admin.RehearsalFailed
		}
	}

	return r
}
