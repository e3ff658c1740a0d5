package preflight

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Each request costs a few round trips in which nothing is rehearsed. Unless another request waits, a slice therefore
// gets its time again for each stretchPer of the round trip to its target, up to maxStretch times.
const (
	stretchPer = 8 * time.Millisecond
	maxStretch = 7
)

// A Feed takes the copies for a backup from the turns in which a rehearsal reads the processes.
type Feed interface {
	// Copy runs in a turn. The caller runs keep if that state is confirmed.
	Copy(p host.Process) (keep func())
	// Flush starts to send the kept copies, and Close waits for them.
	Flush()
	Close()
}

// A slice is an owner's work for one request. One goroutine walks the shards and prepares batches. Each batch then waits
// for its target in a goroutine of its own.
type slice struct {
	svc     *Checker
	answers *sliceAnswers // nil unless behavior is compared
	targets map[segue.NodeID]*rehearser
	opening sync.WaitGroup
	feed    Feed // nil unless a backup waits for copies

	began  time.Time
	length time.Duration
	last   *batch // the batch that was sent last

	// The turn guards the fields below and those of answers. The walk and the batches hold it except while they wait
	// for a target or rest, so a slice uses one processor at most.
	turn     chan struct{}
	kinds    map[string]*kindReport
	failures []Failure
	busy     []string      // postponed processes
	cycle    time.Duration // the work and the rest of the batch that completed last
}

// newSlice waits until no other slice runs on this node, and starts to negotiate with the targets of the moves. The caller
// holds the turn, and must call done.
func (pf *Checker) newSlice(ctx context.Context, moves []ownership.Move, a *sliceAnswers) (s *slice, done func(), err error) {
	pf.waiting.Add(1)
	defer pf.waiting.Add(-1)

	select {
	case pf.rehearsing <- struct{}{}:
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}

	ctx, cancel := context.WithCancel(ctx)

	s = &slice{svc: pf, answers: a, targets: map[segue.NodeID]*rehearser{}, turn: make(chan struct{}, 1), kinds: map[string]*kindReport{}}
	s.turn <- struct{}{}

	for _, m := range moves {
		if s.targets[m.To] == nil {
			x := &rehearser{
				slice: s, to: host.DryRunPeer(m.To), converts: map[string]bool{}, pace: pace{budget: pf.LatencyBudget},
				window: pf.Peers.Window(ctx, 1, m.To), opened: make(chan struct{}),
			}
			s.targets[m.To] = x
			s.opening.Go(func() { x.open(ctx) })
		}
	}

	return s, func() {
		cancel()
		<-s.turn
		s.opening.Wait()

		for _, x := range s.targets {
			x.window.Stop()
		}

		<-pf.rehearsing
	}, nil
}

// newRehearser returns a slice's rehearser for the first of the moves, once it has negotiated. The caller must call done.
func (pf *Checker) newRehearser(ctx context.Context, a *sliceAnswers, moves ...ownership.Move) (x *rehearser, done func(), err error) {
	s, done, err := pf.newSlice(ctx, moves, a)
	if err != nil {
		return nil, nil, err
	}

	x = s.targets[moves[0].To]
	<-x.opened

	if x.refusal != nil {
		done()

		return nil, nil, x.refusal
	}

	s.began = time.Now()

	return x, done, nil
}

// idle gives up the turn while it waits.
func (s *slice) idle(wait func() error) error {
	<-s.turn
	defer func() { s.turn <- struct{}{} }()

	return wait()
}

// over reports whether the slice should take no further batch for this target.
func (x *rehearser) over() bool {
	length := x.length

	if least, _ := x.window.RoundTrip(); x.svc.waiting.Load() == 0 {
		length *= time.Duration(1 + min(int(least/stretchPer), maxStretch))
	}

	return time.Since(x.began) >= length || len(x.busy) > maxBusy-maxBatch
}

// walk rehearses the shards of the moves in order, the first one from a cursor, until the slice is over. It ends before
// a further shard that it cannot begin, so that the next request gets the error.
func (s *slice) walk(ctx context.Context, moves []ownership.Move, after string) (*RehearseResponse, error) {
	further := 0

	s.feed = s.svc.OpenFeed(ctx)
	if s.feed != nil {
		defer s.feed.Close()
	}

	for i, m := range moves {
		x := s.targets[m.To]
		if i > 0 && (after != "" || m.To == s.svc.Cluster.ID() || x.over() || !x.awaitOpen()) {
			break
		}

		list, err := s.svc.processesAfter(m.Shard, after)
		if err == nil {
			after, err = x.walkShard(ctx, m.Shard, list, after)
		} else if i > 0 {
			break
		}

		if err != nil {
			return nil, err
		}

		further = i
	}

	if s.feed != nil {
		s.feed.Flush()
	}

	return s.answer(ctx, &RehearseResponse{After: after, Further: further})
}

// awaitOpen reports whether the negotiation with the target succeeds within the slice's time.
func (x *rehearser) awaitOpen() bool {
	return x.idle(func() error {
		select {
		case <-x.opened:
			return x.refusal
		case <-time.After(x.length):
			return segue.ErrDeadline
		}
	}) == nil
}

// answer waits for the batches in flight, and adds the results of the slice to a.
func (s *slice) answer(ctx context.Context, a *RehearseResponse) (*RehearseResponse, error) {
	for _, x := range s.targets {
		if err := s.idle(x.window.Wait); err != nil {
			return nil, err
		}
	}

	a.Failures, a.Busy = s.failures, s.busy

	for _, kind := range slices.Sorted(maps.Keys(s.kinds)) {
		t, err := s.kinds[kind].tally()
		if err != nil {
			return nil, err
		}

		a.Kinds = append(a.Kinds, t)
	}

	return a, s.rest(ctx)
}
