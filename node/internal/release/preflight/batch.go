package preflight

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
)

// fetchTrips is about how many round trips a target needs to fetch an offered record.
const fetchTrips = 3

// A batch is a few copies on their way to a target and back.
type batch struct {
	to       *rehearser
	comparer *comparer // nil unless behavior is compared
	copies   []rehearsed
	bytes    int // of the records
	replays  []*comparedReplay
	clocks   clockReading // as of the latest replays in the target

	began time.Time
	cost  batchCost
}

// newBatch returns an empty batch when the pace allows the next one.
func (x *rehearser) newBatch(ctx context.Context) (*batch, error) {
	err := x.rest(ctx)

	return &batch{to: x, comparer: x.comparer, began: time.Now()}, err
}

// rest waits until the last batch leaves room for another one, and its cycle is over. Between neighbors that batch has then
// completed. Over a distance, the cycle of an earlier batch stands in for its own.
func (s *slice) rest(ctx context.Context) error {
	b := s.last
	if b == nil {
		return nil
	}

	if err := s.idle(func() error { return b.to.window.Ready(minBatchBytes) }); err != nil {
		return err
	}

	due := b.began.Add(max(s.cycle, b.to.pace.cycle(b.cost.here)))
	s.last = nil

	return s.idle(func() error {
		clock.Pause(ctx, min(time.Until(due), maxRest))

		return context.Cause(ctx)
	})
}

func (b *batch) add(c rehearsed) {
	b.copies = append(b.copies, c)
	b.bytes += len(c.record)
	b.replays = append(b.replays, c.replays...)
}

// send starts to complete the batch.
func (b *batch) send() error {
	x, held := b.to, max(b.bytes, minBatchBytes)
	b.cost.here, x.last = time.Since(b.began), b

	if len(b.copies)+len(b.replays) == 0 {
		x.cycle = 0

		return nil
	}

	for _, t := range b.replays {
		held += t.here.Size()
	}

	return x.idle(func() error { return x.window.Go(held, b.complete) })
}

// complete has the target convert the copies and run the replays, and counts the results.
func (b *batch) complete(ctx context.Context) error {
	x := b.to

	x.turn <- struct{}{}
	defer func() { <-x.turn }()

	began := time.Now()

	err := b.dryRun(ctx)
	if err == nil && b.comparer != nil {
		err = b.comparer.finish(ctx, b)
	}

	least, _ := x.window.RoundTrip()
	b.cost.here += time.Since(began) - b.cost.away
	x.cycle = x.pace.cycle(b.cost.work(least))

	if len(b.copies) > 0 {
		x.pace.completed(b.copies[len(b.copies)-1].kind.Kind, b.cost.work(least))
	}

	return err
}

// ask makes a request to the target, and leaves the turn to others meanwhile.
func (b *batch) ask(request func() error) error {
	began := time.Now()
	err := b.to.idle(request)
	b.cost.away += time.Since(began)
	b.cost.trips++

	return err
}

func (b *batch) dryRun(ctx context.Context) error {
	x := b.to
	if len(b.copies) == 0 {
		return nil
	}

	var results []DryRunResult

	try := func(copies []rehearsed) error {
		return b.ask(func() (err error) {
			results, err = x.try(ctx, copies)

			return err
		})
	}

	_, trip := x.window.RoundTrip()
	if trip == 0 { // the window does not probe a neighbor
		if err := try(nil); err != nil {
			return err
		}

		trip = b.cost.away
	}

	x.pace.probed(trip, x.svc.Host.Load().Wait)

	if err := try(b.copies); err != nil {
		return err
	}

	if b.bytes > bulk.ChunkSize {
		b.cost.trips += fetchTrips
	}

	for _, r := range results {
		b.cost.decoding += time.Duration(r.Took)
	}

	x.count(b.copies, results, trip)

	return nil
}
