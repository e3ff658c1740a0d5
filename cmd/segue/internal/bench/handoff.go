package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// handoff measures moves between nodes and their effect on clients. For comparison, it first measures a plain
// transfer, which sends the states over TLS without Segue, and the other systems in [Config.Peers].
func (b *bench) handoff(ctx context.Context) error {
	if err := b.floors(ctx); err != nil {
		return fmt.Errorf("floor: %w", err)
	}

	if err := b.peers(ctx); err != nil {
		return err
	}

	defer b.addToPeers()

	for _, d := range deployments() {
		if !b.selected(d.part) {
			continue
		}

		if err := b.deploy(ctx, &d); err != nil {
			return fmt.Errorf("%s: %w", d.what, err)
		}
	}

	if b.selected(PartWrites) {
		if err := b.writeCosts(ctx); err != nil {
			return fmt.Errorf("small writes: %w", err)
		}
	}

	if b.selected(PartOutage) {
		if err := b.outages(ctx); err != nil {
			return err
		}
	}

	if b.selected(partBackup) {
		if err := b.backup(ctx); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	}

	for _, list := range [...][]part{
		{{PartKills, "target failure", b.kills}},
		{
			{PartLarge, "large processes", b.large},
			{PartLarge, "one very large process", b.huge},
			{PartLoad, "pauses", b.pauses},
			{PartLoad, "handoff under load", func(ctx context.Context, s *site) error {
				return b.moveLoad(ctx, s, "handoff.load", admin.StartRequest{})
			}},
			{PartLoad, "handoff with a bake period", func(ctx context.Context, s *site) error {
				return b.moveLoad(ctx, s, "handoff.bake", admin.StartRequest{BakeMS: bakeTime.Milliseconds()})
			}},
		},
		{b.scaled("handoff.scale.tenth", b.Scale/scaleFactor)},
		{b.scaled("handoff.scale.all", b.Scale)},
	} {
		if err := b.parts(ctx, list); err != nil {
			return err
		}
	}

	b.addRatio("handoff.scale.wall.to_tenth", "handoff.scale.all.wall", "handoff.scale.tenth.wall",
		"processes, relative to a tenth of them in the same run")

	return nil
}

// A part is one measurement that runs on a [site], a cluster with source and target nodes.
type part struct {
	of   Part
	name string
	do   func(ctx context.Context, s *site) error
}

// parts runs the selected parts of list on one new site.
func (b *bench) parts(ctx context.Context, list []part) error {
	list = slices.DeleteFunc(list, func(p part) bool { return !b.selected(p.of) })
	if len(list) == 0 {
		return nil
	}

	return b.onSite(ctx, setup{next: newRelease}, func(ctx context.Context, s *site) error {
		for _, p := range list {
			if err := p.do(ctx, s); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}

		return nil
	})
}

// scaleFactor is the ratio between the numbers of processes in the larger and the smaller move of [PartScale].
const scaleFactor = 10

// scaled returns a part that moves the given number of processes without conversion.
func (b *bench) scaled(name string, processes int) part {
	return part{PartScale, fmt.Sprintf("%d processes", processes), func(ctx context.Context, s *site) error {
		b.note("  moving %d idle processes", processes)

		if err := s.guests.fill(ctx, processes, b.Size); err != nil {
			return fmt.Errorf("create processes: %w", err)
		}

		if _, _, err := s.resourceUsage(ctx); err != nil {
			return err
		}

		cost, ro, err := b.moveUnpaced(ctx, s, name)
		if err != nil {
			return err
		}

		of := fmt.Sprintf("processes of %d bytes as msgpack, all at once", b.Size)
		b.report.add(name+".wall", seconds, cost.wall.Seconds(), uint64(processes), of)
		b.report.add(name+".cpu", seconds, cost.cpu.Seconds(), uint64(processes), of+", both sides")

		return b.addPauses(name, &ro, processes)
	}}
}

// addSpent reports the time, CPU time and throughput of a move of all states.
func (b *bench) addSpent(name string, s spent) {
	of, n := fmt.Sprintf("processes of %d bytes as msgpack, all at once", b.Size), uint64(b.Processes)

	b.report.add(name+".wall", seconds, s.wall.Seconds(), n, of)
	b.report.add(name+".cpu", seconds, s.cpu.Seconds(), n, of+", both sides, until the handoff completes")
	b.report.add(name+".throughput", mebibytes, float64(b.Processes*b.Size)/mebibyte/s.wall.Seconds(), n, of)
}

// addToFloor reports the cost of a move relative to the plain transfer in the same run.
func (b *bench) addToFloor(name string, s spent) {
	of := "handoffs of all processes, relative to a plain transfer in the same run"

	b.report.add(name+".wall.to_floor", ratio, s.wall.Seconds()/b.floorSmallCost.wall.Seconds(), 1, of)
	b.report.add(name+".cpu.to_floor", ratio, s.cpu.Seconds()/b.floorSmallCost.cpu.Seconds(), 1, of)
}

// addPauses reports the pauses in a rollout's ledger. It fails if any process was lost or did not move.
func (b *bench) addPauses(name string, ro *admin.Rollout, processes int) error {
	l := &ro.Ledger
	if l.Moved < uint64(processes) || l.Lost > 0 || len(l.Held) > 0 {
		return fmt.Errorf("rollout to %s: %d of %d processes moved, %d lost, %d shards held",
			ro.To, l.Moved, processes, l.Lost, len(l.Held))
	}

	for _, q := range [...]struct {
		name  string
		value float64
	}{{"p50", l.PauseMS.P50}, {"p99", l.PauseMS.P99}, {"max", l.PauseMS.Max}} {
		b.report.add(name+".pause."+q.name, milliseconds, q.value, l.Moved, "process handoffs, from freeze to activation, as "+
			"recorded in the ledger")
	}

	return nil
}

// moveUnder moves all shards while calls runs, and cancels calls when the last shard has arrived.
func moveUnder(
	ctx context.Context, s *site, ask admin.StartRequest, calls func(ctx context.Context) (openLoopResult, error),
) (ro admin.Rollout, during openLoopResult, took time.Duration, err error) {
	calling, stop := context.WithCancel(ctx)
	defer stop()

	err = both(func() (err error) {
		defer stop()

		began := time.Now()
		ro, err = s.move(ctx, ask, func() { took = time.Since(began); stop() })

		return err
	}, func() (err error) {
		during, err = calls(calling)

		return err
	})
	if err == nil {
		err = ctx.Err()
	}

	return ro, during, took, err
}

// loadedMoves limits the number of processes that move under load. Handoffs yield to calls, so more processes
// would only lengthen the run.
const loadedMoves = 20_000

// moveLoad measures calls, then the same calls while everything moves.
func (b *bench) moveLoad(ctx context.Context, s *site, name string, ask admin.StartRequest) error {
	processes := min(b.Processes, loadedMoves)
	if err := s.guests.fill(ctx, processes, b.Size); err != nil {
		return fmt.Errorf("create processes: %w", err)
	}

	b.note("  moving %d processes under load%s", processes, map[bool]string{true: ", with a bake period"}[ask.BakeMS > 0])

	return b.watched(ctx, name[len("handoff."):], func(ctx context.Context) error {
		c := s.caller(processes)

		calls, err := c.closed(ctx, b.Remote, b.Duration)
		if err != nil {
			return err
		}

		most := float64(calls) / b.Duration.Seconds()
		rate := max(int(most)*b.Load/100, 1)

		b.report.add(name+".before.rate", perSecond, most, calls, fmt.Sprintf("calls by %d callers in a closed loop", b.Remote))

		before, err := c.openFor(ctx, rate, b.Duration)
		if err != nil {
			return err
		}

		ro, during, took, err := moveUnder(ctx, s, ask, func(ctx context.Context) (openLoopResult, error) { return c.open(ctx, rate) })
		if err == nil {
			err = b.addPauses(name, &ro, processes)
		}

		if err != nil {
			return err
		}

		before.add(&b.report, name+".before", rate)
		during.add(&b.report, name+".during", rate)
		during.compare(&b.report, name, &before)
		b.report.add(name+".wall", seconds, took.Seconds(), uint64(processes), "processes moved under load")

		return nil
	})
}
