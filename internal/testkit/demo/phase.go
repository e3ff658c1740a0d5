package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/rollout/manual"
)

// Timing of phases.
const (
	phasePause         = time.Second            // pause between two phases
	watchEvery         = 50 * time.Millisecond  // interval between polls of a rollout
	askTimeout         = 5 * time.Second        // timeout of one poll
	stallsAfter        = 60 * time.Second       // a rollout without progress for this long has stalled
	adminRetryInterval = 100 * time.Millisecond // interval between attempts of an admin request
	adminRetryTimeout  = 2 * time.Minute        // a start waits for a backup, and for the automatic rollout to roll back
)

// A PhaseError reports a rollout that did not complete.
type PhaseError struct {
	Name    string // name of the phase
	Rollout admin.Rollout
}

// Error implements error.
func (e *PhaseError) Error() string {
	text := fmt.Sprintf("%s: rollout %d to %s is %s", e.Name, e.Rollout.Revision, e.Rollout.To, e.Rollout.Phase)
	if e.Rollout.Message != "" {
		text += ": " + e.Rollout.Message
	}

	return text
}

// A phase is a planned rollout, bake period or undo.
type phase struct {
	name  string
	start func(ctx context.Context, c *admin.Client) (admin.Rollout, error)

	kill   func(ro *admin.Rollout) bool // reports when to kill a node of the new release; nil for no kill
	killed bool
}

// The actor and reason that are recorded with each rollout.
const actor, reason = "segue demo", "demonstration"

// rolloutTo returns a phase that rolls out a release.
func rolloutTo(to, name string) phase {
	r := admin.StartRequest{To: to, Actor: actor, Reason: reason, RequestID: segue.NewNodeID().String()}

	return phase{name: name, start: func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		return takeOver(ctx, c, r)
	}}
}

// takeOver starts a rollout in place of the one that the new nodes begin by themselves.
//
// Kept for 0.7.0: its admin API refuses the request during an automatic rollout.
func takeOver(ctx context.Context, c *admin.Client, r admin.StartRequest) (admin.Rollout, error) {
	return manual.Starter{Begin: c.StartRollout, List: c.Rollouts, Status: c.Status}.Start(ctx, r)
}

// rolloutAndUndo returns the phases of a rollout and its undo.
func rolloutAndUndo(to string, kill bool) []phase {
	r := admin.UndoRequest{Actor: actor, Reason: reason, RequestID: segue.NewNodeID().String()}
	back := phase{name: "undo", start: func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		return c.UndoRollout(ctx, r)
	}}

	if kill {
		return append(killPhases(to), back)
	}

	return []phase{rolloutTo(to, "rollout"), back}
}

// phase runs one phase to its end and adds it to the report.
func (d *demonstration) phase(ctx context.Context, c *admin.Client, ph *phase) error {
	d.step("%s", ph.name)
	d.probes.begin()

	began := time.Now()

	ro, err := retryTransient(ctx, func(ctx context.Context) (admin.Rollout, error) { return ph.start(ctx, c) })
	moved := ro.Ledger.Moved // processes that an earlier phase of the same rollout moved

	if err == nil {
		ro, err = d.follow(ctx, c, ph, ro)
	}

	if err != nil {
		return fmt.Errorf("%s: %w", ph.name, err)
	}

	took := time.Since(began)

	d.probes.end()
	ro.Ledger.Moved -= moved
	d.report.add(ph.name, took, &ro)
	d.report.Phases[len(d.report.Phases)-1].Kill = ph.killed
	d.note("%s: %s -> %s %s after %.1f s, %d processes moved, pauses p50 %.2f ms, p99 %.2f ms, max %.2f ms", ph.name,
		ro.From, ro.To, ro.Phase, took.Seconds(), ro.Ledger.Moved, ro.Ledger.PauseMS.P50, ro.Ledger.PauseMS.P99, ro.Ledger.PauseMS.Max)

	if d.report.Bytes == 0 { // a rollout of mirrored processes sends no records that its ledger would count
		if kept, err := c.Backups(ctx); err == nil && len(kept.Backups) > 0 {
			d.report.Bytes = kept.Backups[len(kept.Backups)-1].Bytes
		}
	}

	if ro.Phase != admin.Completed && !ph.killed {
		return &PhaseError{Name: ph.name, Rollout: ro}
	}

	return nil
}

// retryTransient retries an idempotent request until it succeeds, fails permanently or times out.
func retryTransient(
	ctx context.Context, ask func(ctx context.Context) (admin.Rollout, error),
) (admin.Rollout, error) {
	ctx, cancel := context.WithTimeout(ctx, adminRetryTimeout)
	defer cancel()

	for {
		ro, err := ask(ctx)
		if err == nil || !isTransient(err) || !clock.Pause(ctx, adminRetryInterval) {
			return ro, err
		}
	}
}

// isTransient reports whether a retry may succeed after err.
func isTransient(err error) bool {
	for _, e := range []error{
		segue.ErrNoLeader, segue.ErrRetry, segue.ErrNotOwner, segue.ErrOutcomeUnknown, segue.ErrDeadline, admin.ErrUnreachable,
	} {
		if errors.Is(err, e) {
			return true
		}
	}

	return false
}

// follow polls a rollout until the phase is complete or the rollout stalls.
func (d *demonstration) follow(ctx context.Context, c *admin.Client, ph *phase, ro admin.Rollout) (admin.Rollout, error) {
	moved := time.Now()

	for {
		d.change(func(p *Progress) { shown := ro; p.Rollout = &shown })

		if err := d.kill(ph, &ro); err != nil || d.over(ph, &ro) {
			return ro, err
		}

		if time.Since(moved) > stallsAfter {
			return ro, fmt.Errorf("rollout %d is %s and nothing has moved for %s: %w", ro.Revision, ro.Phase, stallsAfter,
				context.DeadlineExceeded)
		}

		if !clock.Pause(ctx, watchEvery) {
			return ro, context.Cause(ctx)
		}

		once, cancel := context.WithTimeout(ctx, askTimeout)
		now, err := c.Rollout(once, ro.Revision)

		cancel()

		switch {
		case err != nil && !isTransient(err) && !errors.Is(err, context.DeadlineExceeded):
			return ro, err
		case err != nil:
		case now.Phase != ro.Phase || now.Share != ro.Share || now.Ledger.Moved != ro.Ledger.Moved:
			moved, ro = time.Now(), now
		default:
			ro = now
		}
	}
}
