//go:build programs && !race

package bench_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

// TestMain acts as a benchmark's child process if it is started as one. It gives the tests a private temporary
// directory, because nodes leave their liveness files there.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "bench" {
		if err := bench.RunNode(context.Background(), os.Args[3:], os.Stdout); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}

		return
	}

	dir, err := os.MkdirTemp("", "segue-bench-test-")
	if err == nil {
		err = os.Setenv("TMPDIR", dir)
	}

	code := 1
	if err == nil {
		code = m.Run()
	}

	os.RemoveAll(dir)
	os.Exit(code)
}

// small returns a benchmark that takes hardly longer than its clusters need to
// form.
func small(v bench.Verb) bench.Config {
	c := bench.Default(v)
	c.Runs = 1
	c.Duration = bench.MinDuration
	c.Processes = 300
	c.Shards = 8
	c.Program = os.Args[0]
	c.Peers = nil

	return c
}

func quantiles(names ...string) (all []string) {
	for _, name := range names {
		all = append(all, name+".p50", name+".p99", name+".max")
	}

	return all
}

// Each verb gives its figures, with a unit and a sample.
func TestRun(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		verb bench.Verb
		want []string
	}{
		{bench.Calls, []string{
			"calls.map.get.p50", "calls.nonblocking.rate", "calls.nonblocking.rate.to_local",
			"calls.local.rate", "calls.remote.rate", "calls.local.cpu", "calls.remote.allocations",
		}},
		{bench.Handoff, append(quantiles("handoff.peace.pause"),
			"handoff.peace.wall", "handoff.peace.cpu", "handoff.peace.throughput", "handoff.transformed.wall",
			"handoff.transformed.with_first_calls", "handoff.transformed.pause.p50", "handoff.peace.with_first_calls",
			"handoff.transformed.wall.to_baseline", "handoff.transformed.paced.client.p99.to_before", "handoff.transformed.paced.sigterm.wall")},
		{bench.Durable, []string{"durable.off.rate", "durable.async.rate.to_off", "durable.sync.rate", "durable.sync.single.p50"}},
		{bench.Deploy, append(quantiles("deploy.rollout.client", "deploy.sigterm.client"),
			"deploy.rollout.wall", "deploy.rollout.checks.wall", "deploy.rollout.move.wall", "deploy.rollout.stop.wall",
			"deploy.rollout.cpu", "deploy.rollout.memory", "deploy.sigterm.stop.wall")},
		{bench.Mirror, append(quantiles("mirror.writes.single", "mirror.writes.many", "mirror.async.single", "mirror.async.many",
			"mirror.sync.single", "mirror.sync.many"),
			"mirror.writes.rate", "mirror.async.rate", "mirror.sync.rate", "mirror.sync.rate.to_async", "mirror.sync.single.to_async")},
	} {
		t.Run(string(c.verb), func(t *testing.T) {
			t.Parallel()
			wantFigures(t, small(c.verb), c.want)
		})
	}
}

// This verb measures the heap of the whole program, so no other test may run beside it.
func TestRunIdle(t *testing.T) {
	cfg := small(bench.Idle)
	cfg.Processes, cfg.Rest = 5000, time.Millisecond

	wantFigures(t, cfg, []string{"idle.process.state", "idle.process.heap", "idle.process.at_rest.over_state"})
}

// wantFigures runs a benchmark, and requires the named figures and those of the machine.
func wantFigures(t *testing.T, cfg bench.Config, names []string) {
	t.Helper()

	r := run(t, cfg)
	machine := []string{"machine.msgpack.encode", "codec.decode"}

	for _, name := range slices.Concat(names, machine) {
		if f := r.Figure(name); f == nil || f.Least() <= 0 {
			t.Errorf("%s is %+v, want more than 0", name, f)
		}
	}

	check(t, &r)
}

// Each part that runs on request gives its figures and no others, and a timed move leaves a profile of both nodes.
func TestOnlyWithProfiles(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		part           bench.Part
		prefix, moving string
		want           []string
	}{
		{bench.PartDurable, "handoff.durable.", "", []string{"pause.p50", "sigterm.client.p99"}},
		{bench.PartMirrors, "handoff.mirrors.", "", []string{"pause.p50", "sigterm.client.p99"}},
		{bench.PartWrites, "handoff.write.", "bake.small.cpu.", []string{"bake.large.cpu.to_small", "mirror.large.cpu.to_small"}},
		{bench.PartBackup, "handoff.backup.", "", []string{"size", "wall.to_move", "client.p99.to_move"}},
	} {
		cfg := small(bench.Handoff)
		cfg.Only = []bench.Part{c.part}
		cfg.Profile = filepath.Join(t.TempDir(), "new directory")
		r := run(t, cfg)

		for _, f := range r.Figures {
			if strings.HasPrefix(f.Name, "handoff.") && !strings.HasPrefix(f.Name, c.prefix) {
				t.Errorf("%s was measured but not selected", f.Name)
			}
		}

		for _, name := range c.want {
			if f := r.Figure(c.prefix + name); f == nil || f.Least() <= 0 {
				t.Errorf("%s is %+v, want more than 0", c.prefix+name, f)
			}
		}

		for _, role := range []string{"source", "target"} {
			if info, err := os.Stat(filepath.Join(cfg.Profile, c.prefix+c.moving+role+".1.pprof")); err != nil || info.Size() == 0 {
				t.Errorf("%s: the profile of the %s is missing or empty: %v", c.part, role, err)
			}
		}

		check(t, &r)
	}
}

func run(t *testing.T, cfg bench.Config) bench.Report {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	r, err := bench.Run(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}

	return r
}

// check compares the figures of a report with each other.
func check(t *testing.T, r *bench.Report) {
	t.Helper()

	own := false

	for i := range r.Figures {
		f := &r.Figures[i]
		if len(f.Runs) != r.Runs || !slices.Contains(f.Runs, f.Median) || f.Unit == "" || f.Of == "" || f.Sample == 0 {
			t.Errorf("%s: %+v is not complete", r.Verb, f)
		}

		machine := strings.HasPrefix(f.Name, "machine.")
		if machine && own {
			t.Errorf("%s: %s is not among those of the machine", r.Verb, f.Name)
		}

		own = own || !machine

		if name, found := strings.CutSuffix(f.Name, ".p50"); found {
			p99, most := r.Figure(name+".p99"), r.Figure(name+".max")

			for i := range f.Runs {
				if p99.Runs[i] < f.Runs[i] || most.Runs[i] < p99.Runs[i] {
					t.Errorf("%s: run %d of %s: p50 %v, p99 %v, max %v", r.Verb, i, name, f.Runs[i], p99.Runs[i], most.Runs[i])
				}
			}
		}
	}

	if pause := r.Figure("handoff.peace.pause.p50"); pause != nil && pause.Sample < 300 {
		t.Errorf("pauses of %d processes, want all 300", pause.Sample)
	}

	if state := r.Figure("idle.process.state"); state != nil && (state.Least() < 512 || state.Most() > 8192) {
		t.Errorf("a state of 1024 bytes as msgpack has %v in memory", state.Runs)
	}
}

// A canceled benchmark returns promptly with the cause of the cancellation.
func TestRunEnds(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()

	c := small(bench.Calls)
	c.Duration = bench.MaxDuration
	began := time.Now()

	if _, err := bench.Run(ctx, c); err == nil || ctx.Err() == nil {
		t.Errorf("Run = %v, want an error", err)
	}

	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("it took %v to end", took)
	}
}
