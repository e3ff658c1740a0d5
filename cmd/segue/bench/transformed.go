package bench

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/histogram"
)

// moveTransformed moves idle carts to the release that converts them, as fast as possible and
// with a bake period. Every cart is then read during the bake, which shows that it was converted.
func (b *bench) moveTransformed(ctx context.Context, s *site) error {
	const name = "handoff.transformed"

	if err := b.fillCarts(ctx, s); err != nil {
		return err
	}

	b.note("  moving and converting %d idle processes, with a bake period", b.Processes)

	return b.watched(ctx, "transformed", func(ctx context.Context) error {
		var ro admin.Rollout

		cost, err := b.measure(ctx, name, s.source, s.target, func() (err error) {
			ro, err = s.rollOut(ctx, admin.StartRequest{BakeMS: bakeTime.Milliseconds(), NoPacing: true}, func() {})

			return err
		})
		if err != nil {
			return err
		}

		calls, err := firstCalls(ctx, b, s, name, carts, func(number int64) receipt {
			c := newCart(number, b.Size)
			r := c.receipt()
			r.Currency = cartCurrency

			return r
		})
		if err != nil {
			return err
		}

		if ro, err = s.finalize(ctx, &ro); err != nil {
			return err
		}

		b.addSpent(name, cost)
		b.addServed(name, cost.wall+calls.wall)

		return b.addPauses(name+".unpaced", &ro, b.Processes)
	})
}

// firstStage is the percentage of shards in the first stage of a default rollout.
const firstStage = 5

// pauseTransformed measures the first stage of a default rollout of all carts, while a client
// writes to one every millisecond. The other stages would take long and show nothing else.
func (b *bench) pauseTransformed(ctx context.Context, s *site) error {
	const name = "handoff.transformed"

	if err := b.fillCarts(ctx, s); err != nil {
		return err
	}

	b.note("  moving and converting %d%% of %d processes while a client calls them", firstStage, b.Processes)

	client := callerOf(carts, b.Processes, s.guests.all[0])

	var (
		ro   admin.Rollout
		seen histogram.Histogram
	)

	stage := func(ctx context.Context) (err error) {
		ro, err = s.admin.StartRollout(ctx, admin.StartRequest{
			To: s.target.release, Stages: []int{firstStage, 100}, StageMS: admin.StageHold, BakeMS: bakeTime.Milliseconds(), Actor: "segue bench",
		})
		if err == nil {
			ro, err = s.await(ctx, &ro, func(ro *admin.Rollout) bool { return ro.Phase == admin.Paused || ro.Phase == admin.Baking })
		}

		return err
	}

	underCalls := func() error {
		calling, stop := context.WithCancel(ctx)
		defer stop()

		return both(func() error {
			defer stop()

			return stage(ctx)
		}, func() (err error) {
			seen, err = glance(calling, func(w int) error { return client.call(ctx, w) })

			return err
		})
	}

	var cost spent

	err := b.watched(ctx, "transformed_paced", func(ctx context.Context) (err error) {
		cost, err = b.measure(ctx, name+".paced", s.source, s.target, underCalls)

		return err
	})
	if err != nil || ro.Ledger.Moved == 0 { // few processes may all be in other shards
		return err
	}

	b.report.add(name+".paced.throughput", mebibytes, float64(ro.Ledger.Moved)*float64(b.Size)/mebibyte/cost.wall.Seconds(), ro.Ledger.Moved,
		"processes moved in the first stage of a default rollout, under a client's calls")
	b.report.times(name+".client", milliseconds, &seen, "calls from a client that sends one per millisecond")

	return b.addPauses(name, &ro, 1)
}

func (b *bench) fillCarts(ctx context.Context, s *site) error {
	if err := s.guests.fillKind(ctx, carts, b.Processes, b.Size); err != nil {
		return fmt.Errorf("create processes: %w", err)
	}

	_, _, err := s.taken(ctx)

	return err
}
