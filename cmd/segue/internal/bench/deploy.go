package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// A trigger is what starts a move.
type trigger int

const (
	byRollout        trigger = iota // a rollout with default settings
	byUnpacedRollout                // a rollout with --no-pacing, whose handoffs do not yield to calls
	bySignal                        // SIGTERM to all old nodes
)

// A deployment is one timed move of all carts, the benchmark's sample processes, to new nodes. All of a
// deployment's results (see [Figure]) come from that single move.
type deployment struct {
	setup

	part    Part
	name    string // prefix of its figures
	what    string // label in the table of moves
	trigger trigger
	idle    bool // no client writes meanwhile
}

// Prefixes of the figure names of three moves without pacing: the baseline, which has no client traffic, and the
// moves with and without schema conversion that are compared with Redis and Erlang.
const (
	baselineMove  = "handoff.baseline"
	convertedMove = "handoff.transformed"
	unchangedMove = "handoff.peace"
)

// deployments returns the timed moves, in the order in which the report lists them.
func deployments() []deployment {
	plain, unchanged := setup{next: convertingRelease}, setup{next: newRelease}
	list := []deployment{
		{setup: plain, part: PartBaseline, name: baselineMove, what: "Baseline: unpaced, no client", trigger: byUnpacedRollout, idle: true},
	}

	for _, d := range []deployment{
		{setup: plain, part: PartTransformedPause, name: convertedMove + ".paced", what: "Plain"},
		{store: embeddedStore, part: PartDurable, name: "handoff.durable", what: "Sync, embedded"},
		{workload: mirroredCarts, nodes: 3, part: PartMirrors, name: "handoff.mirrors", what: "Mirrored, 3 nodes to 3"},
	} {
		d.next = convertingRelease
		stop := d
		stop.name = d.name + ".sigterm"
		stop.what = d.what + ": SIGTERM"
		stop.trigger = bySignal
		d.what += ": rollout"
		list = append(list, d, stop)
	}

	return append(list,
		deployment{setup: plain, part: PartTransformed, name: convertedMove, what: "Plain: unpaced", trigger: byUnpacedRollout},
		deployment{setup: unchanged, part: PartUnchanged, name: unchangedMove, what: "No conversion: unpaced", trigger: byUnpacedRollout},
	)
}

// verified is the number of carts that are read back after a move. After the moves that are compared with Redis
// and Erlang, all carts are read instead.
const verified = 1000

// deploy measures a deployment on a cluster of its own.
func (b *bench) deploy(ctx context.Context, d *deployment) error {
	b.note("  moving %d carts: %s", b.Processes, d.what)

	return b.onSite(ctx, d.setup, func(ctx context.Context, s *site) error {
		client := s.guests.shopper(b.Processes, b.Size)

		if err := s.fill(ctx, client); err != nil {
			return err
		}

		err := b.watched(ctx, d.name[len("handoff."):], func(ctx context.Context) error { return b.timeMove(ctx, s, d, client) })
		if err != nil {
			return err
		}

		return b.verifyMove(ctx, d, client)
	})
}

// timeMove moves all carts and adds the figures of the move.
func (b *bench) timeMove(ctx context.Context, s *site, d *deployment, client *shopper) error {
	var (
		ro             admin.Rollout
		before, during histogram.Histogram
		err            error
	)

	// Drain the guest, the node that only sends the client's calls, so that the stopping nodes give it no shards.
	if d.trigger == bySignal {
		if _, err := s.admin.Drain(ctx, s.guests.all[0].Name().String()); err != nil {
			return err
		}
	}

	move := func() (err error) {
		if d.trigger == bySignal {
			return s.stopSources(ctx)
		}

		// A move without conversion has no bake period, because the Redis and Erlang moves that it is compared
		// with have none.
		ask := admin.StartRequest{NoPacing: d.trigger == byUnpacedRollout}
		if d.next == convertingRelease {
			ask.BakeMS = admin.DefaultBake.Milliseconds()
		}

		ro, err = s.rollOut(ctx, ask)

		return err
	}

	if !d.idle {
		write, timed := func(int) error { return client.write(ctx) }, move

		// Measure the latency before the move twice, and discard the first result as a warm-up. Calls are slower
		// just after the carts are created, which would make the slowdown during the move look smaller.
		for range 2 {
			before, err = underClient(ctx, write, func() error { return wait(ctx, b.Duration) })
			if err != nil {
				return err
			}
		}

		move = func() (err error) {
			during, err = underClient(ctx, write, timed)

			return err
		}
	}

	sources := s.sources
	if d.trigger == bySignal {
		sources = nil // the sources exit, so they cannot report their CPU time
	}

	cost, err := b.measure(ctx, d.name, sources, s.targets, move)
	if err != nil {
		return err
	}

	b.addMove(d, cost, &before, &during)

	if d.trigger == bySignal {
		return nil
	}

	return b.addPauses(d.name, &ro)
}

func (b *bench) addMove(d *deployment, cost spent, before, during *histogram.Histogram) {
	if d.trigger == bySignal {
		b.report.add(d.name+".wall", seconds, cost.wall.Seconds(), uint64(b.Processes), "carts, until all old nodes have exited")
	} else {
		b.addSpent(d.name, cost)
	}

	if d.idle {
		return
	}

	b.addRatio(d.name+".wall.to_baseline", d.name+".wall", baselineMove+".wall", "carts, relative to the unpaced move without a client")
	b.report.times(d.name+".client.before", milliseconds, before, ofClient+", before the move")
	b.report.times(d.name+".client", milliseconds, during, ofClient)
	b.addRatio(d.name+".client.p99.to_before", d.name+".client.p99",
		d.name+".client.before.p99", ofClient+", relative to those before the move")
}

// verifyMove checks the carts after their move. For a move that is compared with Redis or Erlang, it reads all
// carts and reports the time; otherwise it reads a sample.
func (b *bench) verifyMove(ctx context.Context, d *deployment, client *shopper) error {
	converted := d.next == convertingRelease

	if d.name != convertedMove && d.name != unchangedMove {
		_, err := client.verify(ctx, b.Remote, min(b.Processes, verified), converted)

		return err
	}

	reads, err := client.verify(ctx, b.Remote, b.Processes, converted)
	if err != nil {
		return err
	}

	runs := b.report.Figure(d.name + ".wall").Runs
	b.addServed(d.name, time.Duration(runs[len(runs)-1]*float64(time.Second))+reads)

	return nil
}

// stopSources sends SIGTERM to all old nodes and waits until they have exited with status 0.
func (s *site) stopSources(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()

	if err := fleet.Stop(ctx, s.sources...); err != nil {
		return fmt.Errorf("stop the old nodes: %w", err)
	}

	return nil
}
