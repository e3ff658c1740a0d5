package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
)

const (
	smallCart    = 1 << 10 // bytes
	largeCart    = 64 << 10
	writtenCarts = 16 // also the number of writers
)

// writeCosts measures the CPU time of incrementing a counter in a small and in a large state, a shopping cart. It
// does so for two features that copy the state after a write: a bake and a mirror.
func (b *bench) writeCosts(ctx context.Context) error {
	for _, c := range []struct {
		name  string
		setup setup
	}{
		{"bake", setup{next: convertingRelease}},
		{"mirror", setup{workload: mirroredCarts, nodes: 3}},
	} {
		b.note("  small writes: %s", c.name)

		name := "handoff.write." + c.name

		for figure, size := range map[string]int{name + ".small.cpu": smallCart, name + ".large.cpu": largeCart} {
			err := b.onSite(ctx, c.setup, func(ctx context.Context, s *site) error { return b.writeCost(ctx, s, figure, size) })
			if err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}

		b.addRatio(name+".large.cpu.to_small", name+".large.cpu", name+".small.cpu",
			"writes to carts of 64 KiB, relative to carts of 1 KiB")
	}

	return nil
}

// writeCost reports the CPU time of all nodes per write. If the cluster s has nodes of a next release, writeCost
// rolls that release out and measures during the bake period.
func (b *bench) writeCost(ctx context.Context, s *site, name string, size int) error {
	client := s.guests.shopper(writtenCarts, size)
	if err := s.fill(ctx, client); err != nil {
		return err
	}

	if s.next != "" {
		if _, err := s.rollOut(ctx, admin.StartRequest{BakeMS: bakeTime.Milliseconds()}); err != nil {
			return err
		}
	}

	var writes uint64

	cost, err := b.measure(ctx, name, s.sources, s.targets, func() error {
		times, _, err := b.closedLoop(ctx, writtenCarts, func(ctx context.Context, _, _ int) error { return client.write(ctx) })
		writes = times.Count()

		return err
	})
	if err != nil {
		return err
	}

	b.report.add(name, microseconds, float64(cost.cpu)/float64(time.Microsecond)/float64(writes), writes,
		fmt.Sprintf("increments in carts of %d KiB by %d remote writers, all nodes", size>>10, writtenCarts))

	return nil
}
