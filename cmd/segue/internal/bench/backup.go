package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	backupFigure = "handoff.backup"
	backupCopies = 4                      // two on the nodes of each release
	copiesEvery  = 200 * time.Millisecond // interval between polls, each of which asks all nodes
)

// backup measures the backup before a rollout, and then the move of that rollout. A canary stage of one shard holds the
// rollout until the backup has all its copies.
func (b *bench) backup(ctx context.Context) error {
	b.note("  backing up and moving %d carts", b.Processes)

	c := setup{workload: mirroredCarts, store: productionStore, nodes: 3, next: convertingRelease}

	return b.onSite(ctx, c, func(ctx context.Context, s *site) error {
		client := s.guests.shopper(b.Processes, b.Size)
		if err := s.fill(ctx, client); err != nil {
			return err
		}

		var ro admin.Rollout

		rest := func() error { return wait(ctx, b.Duration) }

		for _, step := range []struct {
			name string
			do   func() error
		}{
			{".warm_up", rest},
			{".before", rest},
			{"", func() (err error) { ro, err = b.awaitBackup(ctx, s); return err }},
			{".move", func() error { return s.resume(ctx, &ro) }},
		} {
			if err := b.timeUnderClient(ctx, s, backupFigure+step.name, client, step.do); err != nil {
				return err
			}
		}

		b.addRatio(backupFigure+".wall.to_move", backupFigure+".delay", backupFigure+".move.wall", "carts, relative to their move")
		b.addRatio(backupFigure+".client.p99.to_move", backupFigure+".client.p99", backupFigure+".move.client.p99",
			ofClient+", relative to those during the move")

		_, err := client.verify(ctx, b.Remote, min(b.Processes, verified), true)

		return err
	})
}

// timeUnderClient calls f while a client writes, and reports its cost and the client's latencies.
func (b *bench) timeUnderClient(ctx context.Context, s *site, name string, client *shopper, f func() error) error {
	cost, err := b.measure(ctx, name, s.sources, s.targets, func() error {
		times, err := underClient(ctx, func(int) error { return client.write(ctx) }, f)
		b.report.times(name+".client", milliseconds, &times, ofClient)

		return err
	})
	if err != nil {
		return err
	}

	b.report.add(name+".wall", seconds, cost.wall.Seconds(), uint64(b.Processes), "carts")
	b.report.add(name+".cpu", seconds, cost.cpu.Seconds(), uint64(b.Processes), "carts, on all nodes")

	return nil
}

// awaitBackup starts a rollout that holds after its canary stage, and waits until its backup has been copied.
func (b *bench) awaitBackup(ctx context.Context, s *site) (admin.Rollout, error) {
	ask := admin.StartRequest{
		To: s.next, Actor: "segue bench", RequestID: "backup", Canary: []string{addressIn(carts, 0)}, Stages: []int{100},
		BakeMS: admin.DefaultBake.Milliseconds(),
	}
	began := time.Now()

	ro, err := s.admin.StartRollout(ctx, ask)
	for errors.Is(err, segue.ErrRetry) && time.Since(began) < moveTimeout && clock.Pause(ctx, watchEvery) {
		ro, err = s.admin.StartRollout(ctx, ask)
	}

	if err != nil {
		return ro, err
	}

	b.report.add(backupFigure+".delay", seconds, time.Since(began).Seconds(), uint64(b.Processes), "carts, until the rollout has started")

	poller := fleet.Poller{Timeout: settleWithin + time.Since(began), Interval: copiesEvery}

	return ro, poller.Until(ctx, "the backup has been copied", func(ctx context.Context) error {
		kept, err := s.admin.Backups(ctx)
		if err != nil {
			return err
		}

		all := kept.Backups
		if len(all) != 1 || all[0].Processes != uint64(b.Processes) || all[0].Unread > 0 || len(all[0].Nodes) < backupCopies {
			return fmt.Errorf("the backups are %+v, and the rollout's warnings %q", all, ro.Warnings)
		}

		b.report.add(backupFigure+".size", mebibytesOf, float64(all[0].Bytes)/mebibyte, all[0].Processes, "carts")

		return nil
	})
}

// resume continues a rollout after its canary stage, and waits until its bake period begins.
func (s *site) resume(ctx context.Context, from *admin.Rollout) error {
	ro, err := s.await(ctx, from, func(ro *admin.Rollout) bool { return ro.Phase == admin.Paused })
	if err == nil {
		ro, err = s.admin.ResumeRollout(ctx, ro.Revision, admin.ResumeRequest{})
	}

	if err == nil {
		_, err = s.await(ctx, &ro, func(ro *admin.Rollout) bool { return ro.Phase == admin.Baking })
	}

	return err
}
