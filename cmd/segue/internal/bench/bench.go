package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

// bench holds the state of one call of [Run].
type bench struct {
	Config

	report Report
	dir    string // temporary directory, removed at the end
	cookie string // path of the cookie file
}

// Run executes the benchmark that cfg describes. If ctx ends before all runs are complete, the error is its cause.
// On any error, the report holds the figures measured so far.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if err := cfg.Validate(); err != nil {
		return Report{}, err
	}

	for _, p := range cfg.Peers {
		if err := p.installed(); err != nil {
			return Report{}, err
		}
	}

	if cfg.Profile != "" {
		if err := os.MkdirAll(cfg.Profile, 0o750); err != nil {
			return Report{}, fmt.Errorf("create the directory for profiles: %w", err)
		}
	}

	if cfg.Note == nil {
		cfg.Note = func(string) {}
	}

	dir, err := os.MkdirTemp("", "segue-bench-")
	if err != nil {
		return Report{}, fmt.Errorf("create a directory: %w", err)
	}
	defer os.RemoveAll(dir) // best effort

	b := &bench{Config: cfg, report: newReport(&cfg), dir: dir, cookie: filepath.Join(dir, "cookie")}

	if _, err := identity.WriteCookieFile(b.cookie); err != nil {
		return Report{}, fmt.Errorf("generate a cookie: %w", err)
	}

	for i := range cfg.Runs {
		b.note("run %d of %d: calibrating", i+1, cfg.Runs)
		b.report.Runs = i + 1

		err = b.run(ctx)
		if err != nil {
			break
		}
	}

	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}

	slices.SortStableFunc(b.report.Figures, func(x, y Figure) int { return x.rank() - y.rank() })

	b.report.Moves = b.report.moves()

	return b.report, err
}

func (b *bench) note(format string, args ...any) { b.Note(fmt.Sprintf(format, args...)) }

// run measures the machine, and then runs the selected benchmark once.
func (b *bench) run(ctx context.Context) error {
	if err := b.calibrate(ctx); err != nil {
		return fmt.Errorf("measure the machine: %w", err)
	}

	switch b.Verb {
	case Calls:
		return b.calls(ctx)
	case Handoff:
		return b.handoff(ctx)
	case Idle:
		return b.inCluster(ctx, b.idleProcesses)
	case Durable:
		return b.durable(ctx)
	case Mirror:
		return b.mirror(ctx)
	case Deploy:
		return b.wholeDeploys(ctx)
	}

	return nil
}

// watched calls f, and reports the machine's scheduling delays during the call. Sampling them takes some CPU time
// in this program.
func (b *bench) watched(ctx context.Context, name string, f func(context.Context) error) error {
	watching, stop := context.WithCancel(ctx)
	defer stop()

	var (
		wg   sync.WaitGroup
		late histogram.Histogram
	)

	wg.Go(func() { late = gauge.Hiccups(watching) })

	err := f(ctx)

	stop()
	wg.Wait()
	b.report.times("machine.hiccup."+name, milliseconds, &late, "delays of a 1 ms timer in this program during the run")

	return err
}

// spent is the cost of one measured operation.
type spent struct {
	wall, cpu time.Duration
	mallocs   uint64 // allocations
}

// spend measures f. It collects garbage first, so that f does not pay for earlier allocations.
func spend(f func() error) (spent, error) {
	var before, after runtime.MemStats

	runtime.GC()
	runtime.ReadMemStats(&before)

	began, cpu := time.Now(), cpuTime()
	err := f()
	s := spent{wall: time.Since(began), cpu: cpuTime() - cpu}

	runtime.ReadMemStats(&after)
	s.mallocs = after.Mallocs - before.Mallocs

	return s, err
}
