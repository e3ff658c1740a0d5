package autorollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/release/approval"
)

const (
	decideEvery   = 200 * time.Millisecond
	retryAfter    = 2 * time.Second  // delay after a failed action
	actionTimeout = 30 * time.Second // limit for any action but a rehearsal
)

// Backend carries out the decisions of a [Driver].
type Backend interface {
	// RehearseRollout also compares behavior if the rollout has the gate "answers".
	RehearseRollout(ctx context.Context, r rollout.Request, progress func(admin.Rehearsal)) (admin.Rehearsal, error)
	// CheckHeld returns why the release cannot read the state that this node holds, or "".
	CheckHeld(ctx context.Context) (reason string, err error)
	// StartAutomatic starts a rollout, or records it as rolled back if failure is not empty.
	StartAutomatic(ctx context.Context, r rollout.Request, failure string) error
	// Advance proposes the command that decide derives from the table, unless it reports done.
	Advance(ctx context.Context, decide func(t *ownership.Table) (cmd ownership.RolloutAdvance, done bool, err error)) error
}

// A Driver acts on [Decide] for one node.
type Driver struct {
	Release   string
	Policy    Policy
	Cluster   *cluster.Cluster
	Lifecycle *lifecycle.State
	Readiness *readiness.Latch
	Backend   Backend
	Judgement func() rollout.Judgement
	Judged    func(segue.Revision) bool  // returns [View].Judged
	Visited   func(segue.Revision) bool  // returns [View].Visited
	Observed  func() time.Duration       // returns [View].Observed
	Explain   func(reason string) string // adds to a reason anything that keeps shards from moving
	Log       *slog.Logger

	rehearsal rehearsal // owned by Run

	mu       sync.Mutex // guards the fields below
	joined   bool
	settled  segue.Revision
	phase    stopwatch[phaseID]
	source   stopwatch[sourceID]
	progress string // status of the attempt to start a rollout
	missing  string // [View].MissingVoter
}

type phaseID struct {
	revision segue.Revision
	phase    ownership.Phase
	stage    int
	updated  int64
}

type sourceID struct {
	release string
	running bool
}

// A rehearsal is the outcome of the attempts to rehearse one request.
type rehearsal struct {
	request  string
	passed   bool
	unseen   string    // what it did not compare
	hangs    bool      // most processes were too busy to be copied
	skipped  bool      // it passed only because the source release did not answer
	troubled time.Time // when its first attempt without a verdict ended
}

// A stopwatch measures how long a value has stayed the same.
type stopwatch[V comparable] struct {
	value V
	since time.Time
}

func (s *stopwatch[V]) observe(value V) time.Duration {
	if s.since.IsZero() || value != s.value {
		s.value, s.since = value, time.Now()
	}

	return time.Since(s.since)
}

// Review returns why the node may not turn ready yet.
func (d *Driver) Review() readiness.Hold {
	decision := d.decide()
	if decision.Hold.Reason != "" && !decision.Hold.Rejected {
		decision.Hold.Reason = d.Explain(decision.Hold.Reason)
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	if decision.Action == Start {
		decision.Hold.Reason, decision.Hold.Progress = withProgress(decision.Hold.Reason, d.progress), d.progress
	}

	decision.Hold.Reason = scrub.Text(decision.Hold.Reason) // unauthenticated probes can read the reason

	return decision.Hold
}

func (d *Driver) decide() (decision Decision) {
	d.view(func(t *ownership.Table) { decision = d.decideOn(t) })

	return decision
}

func (d *Driver) view(f func(*ownership.Table)) {
	profiles := d.Cluster.Restricted()
	d.Cluster.Table(func(t *ownership.Table) { f(t.WithProfiles(profiles)) })
}

func (d *Driver) decideOn(t *ownership.Table) Decision {
	phase, source := phaseID{}, rights.Read(t).Source(d.Release)
	if ro, ok := t.Active(); ok {
		phase, source = phaseID{ro.Revision, ro.Phase, ro.Stage, ro.Updated}, ro.From
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	if !d.joined {
		d.joined, d.settled = true, t.NextRevision()-1
		if phase.revision != 0 {
			d.settled--
		}
	}

	return Decide(&View{
		Table: t, Self: d.Cluster.ID(), Policy: d.Policy, Judgement: d.Judgement(), Settled: d.settled,
		Unchanged: d.source.observe(sourceID{source, running(t, source)}),
		InPhase:   d.phase.observe(phase), Observed: d.Observed(), MissingVoter: d.missing,
		Judged: d.Judged(phase.revision), Visited: d.Visited(phase.revision),
	})
}

// request returns the rollout that the node would start.
func (d *Driver) request(t *ownership.Table) rollout.Request {
	if source := rights.Read(t).Source(d.Release); source != "" && !running(t, source) {
		return aloneRequest(t, d.Release, source, d.Policy)
	}

	return Request(t, d.Release, d.Policy)
}

// Run drives the rollouts to this node's release until ctx is done.
func (d *Driver) Run(ctx context.Context) {
	if d.Lifecycle.Wait(ctx) != nil {
		return
	}

	var loops sync.WaitGroup
	defer loops.Wait()

	loops.Go(func() { d.keepRoster(ctx) })
	loops.Go(func() { d.findVoters(ctx) })

	for wait := time.Duration(0); clock.Pause(ctx, wait) && !d.Lifecycle.Draining.Load(); {
		wait = decideEvery

		switch err := d.act(ctx, d.decide().Action); {
		case err == nil:
			d.setProgress("")
		case ctx.Err() == nil:
			wait = retryAfter

			d.report(ctx, scrub.Text(err.Error()), errors.Is(err, segue.ErrRetry))
		}
	}
}

func (d *Driver) act(ctx context.Context, action Action) error {
	switch {
	case action == NextStage:
		return d.advance(ctx, action, func(t *ownership.Table, ro *ownership.Rollout) (ownership.RolloutAdvance, bool, error) {
			cmd, err := rollout.Resume(t, ro.Revision, d.Lifecycle.Time().UnixMilli())

			return cmd, false, err
		})
	case action == Wait, !d.mayStart():
		return nil
	case action == Supersede:
		return d.advance(ctx, action, func(t *ownership.Table, _ *ownership.Rollout) (ownership.RolloutAdvance, bool, error) {
			return rollout.Supersede(t, Request(t, d.Release, d.Policy), "by "+Actor, d.Lifecycle.Time().UnixMilli())
		})
	case action == Start:
		return d.start(ctx)
	}

	return nil
}

// mayStart reports whether this node may start or supersede a rollout: it has passed its checks, and either waits to be ready or was
// ready before its release lost the right to serve the state that it now holds.
func (d *Driver) mayStart() (may bool) {
	if d.Readiness.Err() != nil {
		return d.Readiness.Held()
	}

	d.Cluster.Table(func(t *ownership.Table) {
		shards, holder := rights.Read(t).Unserved()
		may = shards > 0 && holder == d.Release
	})

	return may
}

// advance changes the active rollout. It decides again on the table from which it derives the command, and does
// nothing if the action is no longer due. Otherwise two nodes that saw the same stage pass could advance the
// rollout twice.
func (d *Driver) advance(
	ctx context.Context, action Action, command func(*ownership.Table, *ownership.Rollout) (ownership.RolloutAdvance, bool, error),
) error {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()

	return d.Backend.Advance(ctx, func(t *ownership.Table) (ownership.RolloutAdvance, bool, error) {
		if ro, ok := t.Active(); ok && d.decideOn(t).Action == action {
			return command(t, ro)
		}

		return ownership.RolloutAdvance{}, true, nil
	})
}

// start rehearses and starts the rollout. While the release's before_move hook is running, start fails with
// [segue.ErrRetry], and Run calls it again.
func (d *Driver) start(ctx context.Context) error {
	var (
		req     rollout.Request
		next    segue.Revision
		failure string
	)

	d.view(func(t *ownership.Table) { req, next = d.request(t), t.NextRevision() })

	// From is set only if no old node is running. A sample of the processes then replaces the rehearsal.
	from := req.From

	if d.rehearsal.request != req.ID {
		d.rehearsal = rehearsal{request: req.ID}
	}

	var err error

	switch {
	case req.Undoes != 0, d.rehearsal.passed:
	case from != "":
		failure, err = d.Backend.CheckHeld(ctx)
	default:
		failure, err = d.rehearse(ctx, req)
	}

	if err != nil {
		return err
	}

	// A rehearsal takes time: nodes may have joined, or another rollout may have started.
	current := false

	d.view(func(t *ownership.Table) {
		req, current = d.request(t), t.NextRevision() == next && d.decideOn(t).Action == Start
		req.Urgent = req.Urgent || d.rehearsal.hangs || (d.rehearsal.skipped && t.LacksOwner()) // this release may have caused the skip
	})

	if !current || req.From != from || !d.mayStart() || d.Lifecycle.Draining.Load() {
		return nil
	}

	if d.rehearsal.unseen != "" {
		req.Reason = ownership.WithNotCompared(req.Reason, d.rehearsal.unseen)
	}

	if d.rehearsal.skipped {
		req.Gates = slices.DeleteFunc(slices.Clone(req.Gates), func(text string) bool { return text == admin.GateAnswers })
	}

	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()

	return d.Backend.StartAutomatic(ctx, req, failure)
}

// rehearse returns why the release failed its rehearsal, "" if it passed. If the rehearsal stays incomplete, the release passes after
// [patience]: the fix for a release that hangs or crashes must get through.
func (d *Driver) rehearse(ctx context.Context, req rollout.Request) (failure string, err error) {
	limited, cancel := context.WithTimeout(ctx, admin.MaxRehearsal)
	defer cancel()

	r, err := d.Backend.RehearseRollout(limited, req, func(r admin.Rehearsal) { d.setProgress(rehearsalProgress(&r)) })

	switch {
	case r.Result == admin.RehearsalFailed:
		return rehearsalFailure(&r), nil
	case err != nil:
		err = fmt.Errorf("rehearsal: %w", err)
	case len(r.Unfinished) > 0:
		err = errors.New("rehearsal is incomplete: " + r.Unfinished[0])
	default:
		d.rehearsal.passed, d.rehearsal.unseen = true, strings.Join(r.Unseen, "; ")
		d.rehearsal.hangs = len(r.Unseen) > 0 && r.Rehearsed < r.Processes/2

		return "", nil
	}

	d.rehearsal.troubled = cmp.Or(d.rehearsal.troubled, time.Now())

	switch {
	case d.Policy.RequireData:
		return "", fmt.Errorf("%w; to continue without it: %s", err, approval.Override(d.Release))
	case time.Since(d.rehearsal.troubled) < patience, errors.Is(err, segue.ErrRefused), ctx.Err() != nil:
		return "", err
	}

	d.rehearsal.passed, d.rehearsal.skipped = true, true
	d.rehearsal.unseen = scrub.Text(err.Error())

	return "", nil
}

// rehearsalProgress describes a running rehearsal, with an estimate of the remaining time at its rate so far.
func rehearsalProgress(r *admin.Rehearsal) string {
	text := fmt.Sprintf("rehearsed %d of %d processes", r.Rehearsed, r.Processes)
	if r.Rehearsed == 0 || r.Rehearsed >= r.Processes {
		return text
	}

	seconds := math.Ceil(r.Seconds * float64(r.Processes-r.Rehearsed) / float64(r.Rehearsed))

	return fmt.Sprintf("%s, about %v left", text, time.Duration(seconds)*time.Second)
}

func rehearsalFailure(r *admin.Rehearsal) string {
	var failed uint64
	for k := range slices.Values(r.Kinds) {
		failed += k.Failed + k.Changed
	}

	text := fmt.Sprintf("rehearsal failed for %d of %d processes", failed, r.Rehearsed)
	if len(r.Failures) > 0 {
		text += fmt.Sprintf(", such as %s: %s: %s", r.Failures[0].Process, r.Failures[0].Class, r.Failures[0].Reason)
	}

	return text
}

// report logs why an action failed, unless that is unchanged or expected. The node's readiness message shows it
// while a rollout has yet to start.
func (d *Driver) report(ctx context.Context, why string, expected bool) {
	if d.setProgress(why) && !expected {
		d.Log.WarnContext(ctx, "automatic rollout cannot proceed; retrying", "err", why)
	}
}

func (d *Driver) setProgress(text string) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	changed, d.progress = d.progress != text, text

	return changed
}
