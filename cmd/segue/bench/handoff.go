package bench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/histogram"
)

// handoff measures how processes move from one node to another, and what their
// clients notice, after the least that it can take, and what peers take.
func (b *bench) handoff(ctx context.Context) error {
	if err := b.floors(ctx); err != nil {
		return fmt.Errorf("floor: %w", err)
	}

	if err := b.peers(ctx); err != nil {
		return err
	}

	defer b.addToPeers()

	for _, list := range [...][]part{
		{{PartTransformed, "transformed handoff", b.moveTransformed}},
		{{PartTransformedPause, "pauses of a transformed handoff", b.pauseTransformed}},
		{
			{PartUnchanged, "idle handoff", b.movePeace},
			{PartUnchangedPause, "pauses of an unchanged handoff", b.pausePeace},
			{PartKills, "target failure", b.kills},
		},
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

// part is one of what is measured on a site.
type part struct {
	of   Part
	name string
	do   func(ctx context.Context, s *site) error
}

// parts measures the selected ones of a list on a site of their own.
func (b *bench) parts(ctx context.Context, list []part) error {
	list = slices.DeleteFunc(list, func(p part) bool { return !b.selected(p.of) })
	if len(list) == 0 {
		return nil
	}

	next := newRelease
	if list[0].of == PartTransformed || list[0].of == PartTransformedPause {
		next = convertingRelease
	}

	return b.onSite(ctx, next, func(ctx context.Context, s *site) error {
		for _, p := range list {
			if err := p.do(ctx, s); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
		}

		return nil
	})
}

// scaleFactor is the ratio between the two moves of [PartScale].
const scaleFactor = 10

// scaled returns the part that moves so many unchanged processes.
func (b *bench) scaled(name string, processes int) part {
	return part{PartScale, fmt.Sprintf("%d processes", processes), func(ctx context.Context, s *site) error {
		b.note("  moving %d idle processes", processes)

		if err := s.guests.fill(ctx, processes, b.Size); err != nil {
			return fmt.Errorf("create processes: %w", err)
		}

		cost, _, err := b.moveAlone(ctx, s, name)
		if err != nil {
			return err
		}

		ro, err := s.admin.Rollout(ctx, 0)
		if err != nil {
			return err
		}

		of := fmt.Sprintf("processes of %d bytes as msgpack, all at once", b.Size)
		b.report.add(name+".wall", seconds, cost.wall.Seconds(), uint64(processes), of)
		b.report.add(name+".cpu", seconds, cost.cpu.Seconds(), uint64(processes), of+", both sides")

		return b.addPauses(name, &ro, processes)
	}}
}

// addSpent adds what moving all states took.
func (b *bench) addSpent(name string, s spent) {
	of, n := fmt.Sprintf("processes of %d bytes as msgpack, all at once", b.Size), uint64(b.Processes)

	b.report.add(name+".wall", seconds, s.wall.Seconds(), n, of)
	b.report.add(name+".cpu", seconds, s.cpu.Seconds(), n, of+", both sides, until the handoff completes")
	b.report.add(name+".throughput", mebibytes, float64(b.Processes*b.Size)/mebibyte/s.wall.Seconds(), n, of)
}

// addToFloor adds what moving all states took, against the floor of the same run.
func (b *bench) addToFloor(name string, s spent) {
	of := "handoffs of all processes, relative to the baseline of the same run"

	b.report.add(name+".wall.to_floor", ratio, s.wall.Seconds()/b.least.wall.Seconds(), 1, of)
	b.report.add(name+".cpu.to_floor", ratio, s.cpu.Seconds()/b.least.cpu.Seconds(), 1, of)
}

// addPauses adds what the ledger of a rollout says, and refuses one that left
// something behind.
func (b *bench) addPauses(name string, ro *admin.Rollout, processes int) error {
	l := &ro.Ledger
	if l.Moved < uint64(processes) || l.Lost > 0 || len(l.Held) > 0 {
		return fmt.Errorf("rollout to %s: %d of %d processes moved, %d lost, %d shards held", ro.To, l.Moved, processes, l.Lost, len(l.Held))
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

// movePeace fills the source and moves everything, with nothing else to do, which it
// compares with the floor of the same run. Then it reads every process.
func (b *bench) movePeace(ctx context.Context, s *site) error {
	const name = "handoff.peace"

	empty, _, err := s.taken(ctx)
	if err != nil {
		return err
	}

	if err := s.guests.fill(ctx, b.Processes, b.Size); err != nil {
		return fmt.Errorf("create processes: %w", err)
	}

	b.note("  moving %d idle processes", b.Processes)

	return b.watched(ctx, "peace", func(ctx context.Context) error {
		full, bare, err := s.taken(ctx)
		if err != nil {
			return err
		}

		var (
			cost  spent
			ended time.Duration
		)

		source, target, err := s.weighed(ctx, func() (err error) {
			cost, ended, err = b.moveAlone(ctx, s, name)

			return err
		})
		if err != nil {
			return err
		}

		calls, err := firstCalls(ctx, b, s, name, kind, func(number int64) digest {
			r := newRecord(number, b.Size)

			return r.digest()
		})
		if err != nil {
			return err
		}

		b.addSpent(name, cost)
		b.addServed(name, ended+calls.wall)
		b.addToFloor(name, cost)

		state, of := max(float64(full.Live)-float64(empty.Live), 1), "bytes in use, for this many processes"
		n := uint64(b.Processes)

		b.report.add(name+".memory.source", mebibytesOf, (float64(source)-float64(full.Live))/mebibyte, n, of+", peak during the handoff, "+
			"above the level before it")
		b.report.add(name+".memory.target", ratio, (float64(target)-float64(bare.Live))/state, n, of+", peak during the handoff, "+
			"relative to the source before it")

		return nil
	})
}

// pausePeace moves everything while a single client calls now and then.
func (b *bench) pausePeace(ctx context.Context, s *site) error {
	if !b.selected(PartUnchanged) {
		if err := s.guests.fill(ctx, b.Processes, b.Size); err != nil {
			return fmt.Errorf("create processes: %w", err)
		}
	}

	b.note("  moving %d processes while a client calls them", b.Processes)

	return b.watched(ctx, "peace_paced", func(ctx context.Context) error {
		return b.moveSeen(ctx, s, "handoff.peace", b.Processes, b.Processes)
	})
}

// moveSeen moves all processes, and adds how the first of them were served meanwhile.
func (b *bench) moveSeen(ctx context.Context, s *site, name string, processes, called int) error {
	var seen histogram.Histogram

	ro, _, _, err := moveUnder(ctx, s, admin.StartRequest{}, func(ctx context.Context) (_ heard, err error) {
		client, calls := s.caller(called), context.WithoutCancel(ctx)
		seen, err = glance(ctx, func(w int) error { return client.call(calls, w) })

		return heard{}, err
	})
	if err == nil {
		err = b.addPauses(name, &ro, processes)
	}

	if err != nil {
		return err
	}

	b.report.times(name+".client", milliseconds, &seen, "calls from a client that sends one per millisecond")

	return nil
}

// moveUnder moves everything while calls are made, which end when it has arrived.
func moveUnder(
	ctx context.Context, s *site, ask admin.StartRequest, calls func(ctx context.Context) (heard, error),
) (ro admin.Rollout, during heard, took time.Duration, err error) {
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

// loadedMoves are the processes that move under calls, at most. They give way to the
// calls, so that more of them would take long and show nothing else.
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

		ro, during, took, err := moveUnder(ctx, s, ask, func(ctx context.Context) (heard, error) { return c.open(ctx, rate) })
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
