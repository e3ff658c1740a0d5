package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/node"
)

const (
	followers     = 2    // number of concurrent clients
	followedMoves = 4096 // maximum number of processes to move
)

// pauses measures the pause of a moving process as clients see it. Each client calls one process in a loop until
// it has moved, and then continues with a process that has not.
func (b *bench) pauses(ctx context.Context, s *site) error {
	processes := min(b.Processes, followedMoves)
	if err := s.guests.fill(ctx, processes, b.Size); err != nil {
		return fmt.Errorf("create processes: %w", err)
	}

	b.note("  moving %d processes while clients call some of them", processes)

	return b.watched(ctx, "gap", func(ctx context.Context) error {
		var gaps [followers]histogram.Histogram

		list := onePerShard(processes, b.Shards)
		source := s.sources[0].PID()

		ro, _, _, err := moveUnder(ctx, s, admin.StartRequest{}, func(ctx context.Context) (openLoopResult, error) {
			return openLoopResult{}, each(context.WithoutCancel(ctx), followers, followers, func(_ context.Context, i int) (err error) {
				gaps[i], err = s.follow(ctx, list, i, source)

				return err
			})
		})
		if err == nil {
			err = b.addPauses("handoff.followed", &ro, processes)
		}

		if err != nil {
			return err
		}

		for i := range gaps[1:] {
			gaps[0].Merge(gaps[i+1])
		}

		b.report.times("handoff.gap", milliseconds, &gaps[0],
			"continuously called processes, from the source's last reply to the target's first, minus a typical call")

		return nil
	})
}

// onePerShard returns an address in each shard that has a process, in the order
// in which shards move.
func onePerShard(processes, shards int) []string {
	var list []string

	first := make([]string, shards)

	for i := range processes {
		addr := segue.Address{Kind: kind, Key: fmt.Sprint(i)}
		first[segue.ShardOf(addr, uint32(shards))] = addr.String()
	}

	for _, addr := range first {
		if addr != "" {
			list = append(list, addr)
		}
	}

	return list
}

// follow measures the pauses of one client's share of list, starting at index first. It calls each process in a
// loop until the reply comes from a PID other than source, or ctx is done.
func (s *site) follow(ctx context.Context, list []string, first, source int) (gaps histogram.Histogram, err error) {
	for i := first; i < len(list); i += followers {
		var (
			usual histogram.Histogram
			last  time.Time
		)

		for ctx.Err() == nil {
			at, err := s.visit(ctx, list[i])
			if err != nil {
				return gaps, err
			}

			now := time.Now()

			if at.PID != source {
				if usual.Count() > 0 { // without samples, the process moved too early to be measured
					gaps.Add(max(now.Sub(last)-usual.Quantile(0.5), 0))
				}

				break
			}

			if !last.IsZero() {
				usual.Add(now.Sub(last))
			}

			last = now
		}
	}

	return gaps, nil
}

// visit sends a write to a process, and returns the PID of the node that ran it and any open handoff session.
func (s *site) visit(ctx context.Context, address string) (place, error) {
	return node.Call[place](context.WithoutCancel(ctx), s.guests.all[0].Node, address, visit{})
}
