package bench

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
)

const largeSize = 25 << 20 // state of a large process, in bytes

// large measures moves of large processes, against the same bytes over TLS.
func (b *bench) large(ctx context.Context, s *site) error {
	const name = "handoff.large"

	b.note("  moving %d large processes", b.Large)

	largeOnes := func(f func(ctx context.Context, address string) error) error {
		return each(ctx, DefaultLocal, b.Large, func(ctx context.Context, i int) error { return f(ctx, fmt.Sprintf("%s/%d", archives, i)) })
	}

	small := b.called() // number of processes that the client calls

	err := errors.Join(s.guests.fill(ctx, small, MinSize),
		largeOnes(func(ctx context.Context, address string) error { return s.fillArchive(ctx, address, largeSize) }))
	if err != nil {
		return fmt.Errorf("create processes: %w", err)
	}

	if _, _, err := s.resourceUsage(ctx); err != nil {
		return err
	}

	return b.watched(ctx, "large", func(ctx context.Context) error {
		var (
			cost spent
			ro   admin.Rollout
		)

		client := s.caller(small)

		seen, err := underClient(ctx, func(w int) error { return client.call(ctx, w) }, func() (err error) {
			cost, ro, err = b.moveUnpaced(ctx, s, name)

			return err
		})
		if err == nil {
			err = b.addPauses(name, &ro, small+b.Large)
		}

		if err != nil {
			return err
		}

		b.report.times(name+".client", milliseconds, &seen, ofClient)

		of := fmt.Sprintf("processes of %d MiB, and small ones", largeSize/mebibyte)
		n := uint64(b.Large)
		b.report.add(name+".wall", seconds, cost.wall.Seconds(), n, of)
		b.report.add(name+".cpu", seconds, cost.cpu.Seconds(), n, of+", both sides, until the handoff completes")
		b.addToLarge(name, cost)

		return largeOnes(s.endProcess)
	})
}

// called is the number of small processes that a client calls while large ones
// move.
func (b *bench) called() int { return min(b.Processes, calledProcesses) }

// addToLarge reports the cost of moving the large states, relative to raw TLS in the same run.
func (b *bench) addToLarge(name string, s spent) {
	const of = "handoffs of all large states, relative to the same bytes over raw TLS in the same run"

	b.report.add(name+".wall.to_tls", ratio, s.wall.Seconds()/b.floorLargeCost.wall.Seconds(), 1, of)
	b.report.add(name+".cpu.to_tls", ratio, s.cpu.Seconds()/b.floorLargeCost.cpu.Seconds(), 1, of)
}

// huge measures the pause that a continuously writing client sees when one process moves. That process is as big
// as all large processes together.
func (b *bench) huge(ctx context.Context, s *site) error {
	const moves = 2 // there and back

	address := archives + "/huge"
	if err := s.fillArchive(ctx, address, b.Large*largeSize); err != nil {
		return fmt.Errorf("create a process: %w", err)
	}

	b.note("  moving a process of %d MiB and back", b.Large*largeSize/mebibyte)

	return b.watched(ctx, "huge", func(ctx context.Context) error {
		var gaps histogram.Histogram

		for range moves {
			source := s.sources[0].PID()

			_, _, _, err := moveUnder(ctx, s, admin.StartRequest{}, func(ctx context.Context) (openLoopResult, error) {
				gap, err := s.follow(ctx, []string{address}, 0, source)
				gaps.Merge(gap)

				return openLoopResult{}, err
			})
			if err != nil {
				return err
			}
		}

		b.report.times("handoff.huge.gap", milliseconds, &gaps, fmt.Sprintf("handoffs of a continuously written process of %d MiB, "+
			"from the source's last reply to the target's first, minus a typical call", b.Large*largeSize/mebibyte))

		return s.endProcess(ctx, address)
	})
}
