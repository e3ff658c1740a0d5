package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// A phase is a part of a deploy, as it appears in the names of figures.
type phase string

const (
	phaseChecks phase = "checks" // the new nodes join; before a rollout, they also rehearse it and take a backup
	phaseMove   phase = "move"   // the rollout moves shards
	phaseWaits  phase = "waits"  // it waits for its gates, in stages and the bake; this is no part of the whole
	phaseStop   phase = "stop"   // from SIGTERM until the old nodes have exited
	phaseSettle phase = "settle" // afterwards, without a client; this is no part of the whole either
)

const phasePoll = 50 * time.Millisecond

// A timeline divides the time of a deploy, and the client's latencies, among its phases.
type timeline struct {
	*production

	bench    *bench
	profiled []*process
	profiles int

	mu      sync.Mutex // guards the fields below
	phase   phase
	since   time.Time
	took    map[phase]time.Duration
	latency map[phase]*histogram.Histogram
}

// run carries out the deploy.
func (t *timeline) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*moveTimeout)
	defer cancel()

	t.note(phaseChecks)

	t.fresh, err = t.startNodes(ctx, convertingRelease, 0)
	if err == nil {
		err = t.enter(ctx, phaseChecks)
	}

	if err == nil && t.way == withRollout {
		err = t.followRollout(ctx)
	}

	if err == nil {
		err = t.awaitReady(ctx, t.fresh)
	}

	if err != nil {
		return err
	}

	t.customer.through.Store(&t.fresh)

	if err := t.enter(ctx, phaseStop); err != nil {
		return err
	}

	if err := fleet.Stop(ctx, t.old...); err != nil {
		return fmt.Errorf("stop the old nodes: %w", err)
	}

	return t.enter(ctx, phaseSettle)
}

// followRollout returns once the automatic rollout has completed.
func (t *timeline) followRollout(ctx context.Context) error {
	for current := phaseChecks; ; {
		if err := wait(ctx, phasePoll); err != nil {
			return err
		}

		ro, err := t.admin.Rollout(ctx, 1)
		if errors.Is(err, segue.ErrNotFound) || errors.Is(err, segue.ErrRetry) {
			continue
		}

		next := phaseMove

		switch {
		case err != nil:
			return err
		case current == phaseChecks: // the first stage may have moved between two polls
		case ro.Phase == admin.Completed:
			return nil
		case ro.Phase.Ended():
			return fmt.Errorf("the rollout is %s: %s", ro.Phase, ro.Message)
		case ro.Phase == admin.Gating, ro.Phase == admin.Baking:
			next = phaseWaits
		}

		if next != current {
			if err := t.enter(ctx, next); err != nil {
				return err
			}
		}

		current = next
	}
}

// enter begins a phase, or ends the last one if next is empty. With [Config.Profile], each node writes a CPU profile of it.
func (t *timeline) enter(ctx context.Context, next phase) error {
	t.note(next)

	if t.bench.Profile == "" {
		return nil
	}

	exited := func(p *process) bool { return !p.Running() }
	if _, err := cpuOf(ctx, slices.DeleteFunc(t.profiled, exited), stopProfile); err != nil || next == "" {
		return err
	}

	t.profiled = slices.DeleteFunc(slices.Clone(t.all), exited)
	t.profiles++

	for _, p := range t.profiled {
		file := fmt.Sprintf("%s.%s.%d.%d.%s.pprof", t.name, next, t.bench.report.Runs, t.profiles, p.Name)
		if _, err := p.resourceUsage(ctx, startProfile+strconv.Quote(filepath.Join(t.bench.Profile, file))); err != nil {
			return err
		}
	}

	return nil
}

func (t *timeline) note(next phase) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := time.Now()

	if t.took == nil {
		t.took = make(map[phase]time.Duration)
	} else {
		t.took[t.phase] += now.Sub(t.since)
	}

	t.phase, t.since = next, now
}

// write sends one write of the client, and counts its latency for the phase in which it ends.
func (t *timeline) write(ctx context.Context) error {
	began := time.Now()
	err := t.customer.write(ctx)
	took := time.Since(began)

	t.mu.Lock()
	defer t.mu.Unlock()

	if t.latency == nil {
		t.latency = make(map[phase]*histogram.Histogram)
	}

	if t.latency[t.phase] == nil {
		t.latency[t.phase] = new(histogram.Histogram)
	}

	t.latency[t.phase].Add(took)

	return err
}

// report adds the figures of each phase and of the whole deploy.
func (t *timeline) report() {
	var (
		r, carts = &t.bench.report, uint64(t.bench.Processes)
		whole    time.Duration
		all      histogram.Histogram
	)

	for _, p := range []phase{phaseChecks, phaseMove, phaseStop} {
		if t.took[p] == 0 {
			continue
		}

		whole += t.took[p]
		r.add(t.name+"."+string(p)+".wall", seconds, t.took[p].Seconds(), carts, "carts")

		if times := t.latency[p]; times != nil {
			all.Merge(*times)
			r.times(t.name+"."+string(p)+".client", milliseconds, times, ofClient)
		}
	}

	if t.way == withRollout {
		r.add(t.name+".waits.wall", seconds, t.took[phaseWaits].Seconds(), carts, "carts; no part of the whole")
	}

	r.add(t.name+".wall", seconds, whole.Seconds(), carts, "carts, from the start of the new nodes to the exit of the old ones")
	r.add(t.name+".wall.per_cart", microseconds, float64(whole)/float64(time.Microsecond)/float64(carts), carts, "carts")
	r.times(t.name+".client", milliseconds, &all, ofClient)
}
