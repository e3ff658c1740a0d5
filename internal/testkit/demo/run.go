package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

const showEvery = 250 * time.Millisecond

// demonstration holds the state of one call of [Run].
type demonstration struct {
	cfg     Config
	nodes   *nodes
	calls   *caller
	traffic *traffic
	probes  *probes
	watch   *watchers
	report  Report

	old, next []*process // nodes of the old and of the new release

	mu       sync.Mutex // guards the field below, and calls of Note and Show
	progress Progress
}

// Run runs the demonstration that cfg describes. On an error, the report holds the results so far. The error may
// match [ErrNoPrograms], be the cause of ctx or a [*PhaseError], or list violated guarantees.
func Run(ctx context.Context, cfg Config) (Report, error) {
	if err := cfg.Validate(); err != nil {
		return Report{}, err
	}

	cfg = cfg.withDefaults()

	dir, err := os.MkdirTemp("", "segue-demo-")
	if err != nil {
		return Report{}, fmt.Errorf("create a directory: %w", err)
	}
	defer os.RemoveAll(dir) // best effort

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	f, err := fleet.New(dir)
	if err != nil {
		return Report{}, err
	}
	defer f.Close()

	f.OnExit = cancel

	d := &demonstration{cfg: cfg, calls: newCaller(), report: newReport(cfg, runtime.NumCPU())}
	defer d.calls.close()

	d.traffic = newTraffic(d.calls, cfg.Processes)
	d.probes, d.watch = newProbes(d.traffic), newWatchers(d.traffic)
	d.nodes = &nodes{Fleet: f, programs: cfg.Programs, environ: cfg.environ(dir), share: cfg.share(), started: map[string]int{}}

	if cfg.PowerLosses > 0 {
		d.nodes.flags, d.calls.timeout = []string{"--shards", outageShards}, outageTimeout
		d.traffic.maxBacklog = time.Second
	}

	if cfg.BadRelease {
		d.nodes.flags = []string{"--shards", badShards}
	}

	if d.hasTicker() {
		d.nodes.flags = []string{tickerFlag}
	}

	err = d.shown(ctx, d.run)
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}

	return d.report, err
}

// shown calls f, and publishes the progress periodically until f returns.
func (d *demonstration) shown(ctx context.Context, f func(context.Context) error) error {
	over := make(chan struct{})

	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(over)

	wg.Go(func() {
		tick := time.NewTicker(showEvery)
		defer tick.Stop()

		for {
			select {
			case <-tick.C:
				d.change(func(*Progress) {})
			case <-over:
				return
			}
		}
	})

	return f(ctx)
}

// change updates the progress with f and passes it to [Config.Show].
func (d *demonstration) change(f func(p *Progress)) {
	d.mu.Lock()
	defer d.mu.Unlock()

	f(&d.progress)
	d.progress.Sent, d.progress.Failed = d.traffic.sent.Load(), d.traffic.failed.Load()
	d.cfg.Show(d.progress)
}

func (d *demonstration) step(format string, args ...any) {
	d.change(func(p *Progress) { p.Step, p.Rollout = fmt.Sprintf(format, args...), nil })
}

func (d *demonstration) note(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.cfg.Note(fmt.Sprintf(format, args...))
}

// run executes all steps, from preparing the programs to checking the results.
func (d *demonstration) run(ctx context.Context) error {
	if err := d.prepare(ctx); err != nil {
		return err
	}

	var err error
	d.old, err = d.start(ctx, From, nil)
	if err != nil {
		return err
	}

	d.report.Nodes.Old = len(d.old)
	d.calls.use(d.old...)

	if err := d.open(ctx); err != nil {
		return err
	}

	var wg sync.WaitGroup
	defer wg.Wait()

	watching, stop := context.WithCancel(ctx)
	defer stop()

	wg.Go(func() { d.watch.run(watching) })

	err = d.underTraffic(ctx, d.moveWithFollowers)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	d.collectResults()

	elsewhere, wrong := d.check(ctx)

	if err == nil {
		err = d.finish(ctx, elsewhere)
	}

	return errors.Join(err, wrong, d.report.Err(), d.traffic.examples())
}

// prepare finds or builds the programs, and creates the log directory.
func (d *demonstration) prepare(ctx context.Context) error {
	began := time.Now()

	switch {
	case d.cfg.Programs != "":
		if err := d.checkGivenPrograms(); err != nil {
			return err
		}
	case len(d.cfg.NodeCommand) > 0:
		d.nodes.builtin = d.cfg.NodeCommand
	case d.cfg.BadRelease:
		return fmt.Errorf("%w: the faulty release is only built in, and needs a NodeCommand", ErrNoPrograms)
	default:
		d.step("build releases %s and %s", From, d.cfg.To)

		d.nodes.programs = filepath.Join(d.nodes.Dir, "programs")
		if err := build(ctx, d.nodes.environ, d.nodes.programs, From, d.cfg.To); err != nil {
			return err
		}

		d.note("built the binaries in %.1f s", time.Since(began).Seconds())
	}

	if d.cfg.KeepLogs != "" {
		d.nodes.LogDir = d.cfg.KeepLogs
		if err := os.MkdirAll(d.nodes.LogDir, 0o755); err != nil { //nolint:gosec // other users may read the demo's logs
			return fmt.Errorf("log directory: %w", err)
		}
	}

	return nil
}

// checkGivenPrograms checks the binaries in [Config.Programs]. It makes their paths absolute, because a bare name would be
// looked up in $PATH.
func (d *demonstration) checkGivenPrograms() error {
	dir, err := filepath.Abs(d.nodes.programs)
	if err != nil {
		return fmt.Errorf("binary directory: %w", err)
	}

	d.nodes.programs = dir

	return checkPrograms(dir, From, d.cfg.To)
}

// start adds nodes of a release to others until there are [Config.Nodes]. It waits until all serve, and returns
// them.
func (d *demonstration) start(ctx context.Context, release string, others []*process) ([]*process, error) {
	missing := d.cfg.Nodes - len(others)
	d.step("start release %s: %d of %d nodes", release, missing, 2*d.cfg.Nodes)

	began := time.Now()

	fresh, err := d.nodes.start(missing, release)
	if err != nil {
		return nil, err
	}

	group := slices.Concat(others, fresh)
	if err := d.nodes.ready(ctx, group); err != nil {
		return nil, err
	}

	for _, p := range fresh {
		d.note("node %s: process %d, admin http://%s, gateway http://%s", p.Name, p.PID(), p.Addrs.Admin, p.Addrs.Gateway)
	}

	d.note("release %s: all %d nodes are serving after %.1f s", release, len(group), time.Since(began).Seconds())

	return group, nil
}

// complete starts the nodes of the new release that are missing.
func (d *demonstration) complete(ctx context.Context) error {
	if len(d.next) == d.cfg.Nodes {
		return nil
	}

	group, err := d.start(ctx, d.cfg.To, d.next)
	if err != nil {
		return err
	}

	d.report.Nodes.New += len(group) - len(d.next)
	d.next = group
	d.calls.use(slices.Concat(d.next, d.old)...)

	return nil
}

// phases runs the phases in order, with a pause after each.
func (d *demonstration) phases(ctx context.Context, c *admin.Client, list []phase) error {
	for _, ph := range list {
		if err := d.phase(ctx, c, &ph); err != nil {
			return err
		}

		if !clock.Pause(ctx, phasePause) {
			return context.Cause(ctx)
		}
	}

	return nil
}

// underTraffic calls f while the steady traffic runs. Meanwhile it measures the machine's scheduling delays, and
// the gaps between the replies that polling clients ([probes]) receive.
func (d *demonstration) underTraffic(ctx context.Context, f func(context.Context) error) error {
	running, stop := context.WithCancel(ctx)

	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()

	wg.Go(func() { d.traffic.run(running, d.cfg.RequestsPerSecond) })

	if d.cfg.PowerLosses == 0 { // the gaps are meant to show handoff pauses, not outages
		wg.Go(func() { d.probes.run(running) })
	}

	wg.Go(func() {
		late := gauge.Hiccups(running)
		d.report.Machine.HiccupMaxMS = gauge.Millis(late.Max())
	})

	return f(ctx)
}

// move runs the configured scenario: power losses, the faulty release, or rollouts and undos.
func (d *demonstration) move(ctx context.Context) error {
	if d.cfg.PowerLosses > 0 {
		return d.powerLosses(ctx)
	}

	c := d.old[0].Admin
	defer c.Close()

	if d.cfg.BadRelease {
		return d.stopBadRelease(ctx, c)
	}

	for again := true; again; again = d.traffic.sent.Load() < d.cfg.Requests {
		if err := d.complete(ctx); err != nil {
			return err
		}

		if err := d.phases(ctx, c, rolloutAndUndo(d.cfg.To, d.cfg.Kill)); err != nil {
			return err
		}
	}

	if err := d.phases(ctx, c, []phase{rolloutTo(d.cfg.To, "rollout again")}); err != nil {
		return err
	}

	// Stop sending requests to the old nodes before they shut down, as a load balancer would.
	d.calls.use(d.next...)
	d.step("stop the nodes of release %s", From)

	began := time.Now()

	if err := d.nodes.stop(ctx, d.old); err != nil {
		return err
	}

	d.note("all nodes of release %s stopped together after %.1f s", From, time.Since(began).Seconds())

	if !clock.Pause(ctx, phasePause) {
		return context.Cause(ctx)
	}

	return nil
}

// finish stops the remaining nodes. After a rollout it fails if elsewhere, the number of processes that are not on
// the target release, is positive.
func (d *demonstration) finish(ctx context.Context, elsewhere int) error {
	if d.cfg.BadRelease {
		return d.nodes.stop(ctx, d.old)
	}

	if elsewhere > 0 {
		return fmt.Errorf("%d campaigns are not on nodes of release %s", elsewhere, d.cfg.To)
	}

	d.step("stop the nodes of release %s", d.cfg.To)

	return d.nodes.stop(ctx, d.next)
}

// collectResults copies the clients' measurements into the report.
func (d *demonstration) collectResults() {
	t := d.traffic
	t.mu.Lock()
	defer t.mu.Unlock()

	d.report.Requests = Requests{
		Sent: t.sent.Load(), Failed: t.failed.Load(), Retried: d.calls.retried.Load(),
		P50MS: gauge.Millis(t.times.Quantile(0.5)), P99MS: gauge.Millis(t.times.Quantile(0.99)), MaxMS: gauge.Millis(t.times.Max()),
	}
	d.report.GapMS = d.probes.quantiles()
}
