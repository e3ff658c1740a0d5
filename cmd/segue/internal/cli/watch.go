package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Intervals and timeouts of --watch.
const (
	defaultInterval = 250 * time.Millisecond
	minInterval     = 10 * time.Millisecond
	pollTimeout     = 5 * time.Second  // limit for one request
	maxOutage       = 30 * time.Second // how long a node may fail to answer
	queueTimeout    = 10 * time.Minute // limit for starting a rollout that waits for another rollout, a hook or a check
)

// watchFlags are the flags of commands that can watch.
type watchFlags struct {
	on          bool
	interval    time.Duration
	failOnPause bool
	queues      bool // starting the rollout may have to wait, so queueTimeout applies
}

func (w *watchFlags) add(cmd *cobra.Command) {
	w.addUntil(cmd, "wait until all shards have moved or moved back")
	cmd.Flags().BoolVar(&w.failOnPause, "fail-on-pause", false, "with --watch: exit with 10 if the rollout pauses")
}

// addUntil adds --watch with its help text, and --interval.
func (w *watchFlags) addUntil(cmd *cobra.Command, help string) {
	cmd.Flags().BoolVarP(&w.on, "watch", "w", false, help)
	cmd.Flags().DurationVar(&w.interval, "interval", defaultInterval, "polling interval for --watch")
}

// limit returns the command's default timeout, which is 0 (none) with --watch.
func (w *watchFlags) limit() time.Duration {
	if w.on {
		return 0
	}

	return w.change()
}

// change returns the default timeout of the request that begins the operation, such as a rollout or a drain.
func (w *watchFlags) change() time.Duration {
	if w.queues {
		return queueTimeout
	}

	return defaultTimeout
}

// asking returns the context for the request that begins the operation. That request has a timeout even if the
// watch after it has none.
func (w *watchFlags) asking(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.on {
		return context.WithTimeout(ctx, w.change())
	}

	return context.WithCancel(ctx) // ctx already has the command's timeout
}

// A poller repeats a request, and tolerates an outage of the node for up to maxOutage.
type poller struct {
	a        *app
	interval time.Duration
	note     func(format string, args ...any) // prints a warning
	silent   time.Time                        // start of the current outage, or zero
	answered bool                             // the node has answered at least once
}

// poll calls ask repeatedly, each time under pollTimeout, until it reports done or fails with an error that is not
// tolerated.
func (p *poller) poll(ctx context.Context, ask func(ctx context.Context) (done bool, err error)) error {
	for {
		once, cancel := context.WithTimeout(ctx, pollTimeout)
		done, err := ask(once)

		cancel()

		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			p.silent, p.answered = time.Time{}, true
		default:
			if err := p.tolerate(err); err != nil {
				return err
			}
		}

		if done {
			return nil
		}

		if !clock.Pause(ctx, max(p.interval, minInterval)) {
			return ctx.Err()
		}
	}
}

// tolerate returns nil for a transient error, if the node has answered before and the outage is within maxOutage.
func (p *poller) tolerate(err error) error {
	passing := errors.Is(err, admin.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, segue.ErrRetry) || errors.Is(err, segue.ErrNoLeader) || errors.Is(err, segue.ErrNotFound)

	switch {
	case !p.answered || !passing:
		return err
	case p.silent.IsZero():
		p.silent = p.a.Now()
		p.note("%v; retrying for up to %s", err, maxOutage)
	case p.a.Now().Sub(p.silent) > maxOutage:
		return err
	}

	return nil
}

// follow shows a rollout's progress until it ends or begins to bake, prints its state, and returns the result of
// outcome. Last is its last known state: revision 0 selects the newest rollout, and the phase is "" if unknown.
func (a *app) follow(
	ctx context.Context, c *admin.Client, last admin.Rollout, w watchFlags, outcome func(admin.Rollout) error,
) error {
	v := a.NewView()
	p := &poller{a: a, interval: w.interval, note: func(format string, args ...any) {
		v.Clear()
		a.Notef(format, args...)
	}}

	bake := false // set if the caller knew no phase and the first poll finds a bake; the watch then lasts until it ends

	err := p.poll(ctx, func(ctx context.Context) (bool, error) {
		ro, err := c.Rollout(ctx, last.Revision)
		if err != nil {
			return false, err
		}

		bake = bake || (last.Phase == "" && ro.Phase == admin.Baking)
		last = ro // also pins the revision, in case a newer rollout starts
		v.Show(ro)

		return ro.Phase.Ended() || (ro.Phase == admin.Paused && w.failOnPause) || (ro.Phase == admin.Baking && !bake), nil
	})

	v.Clear()

	if err != nil {
		ref := render.Number(last.Revision)
		if last.Revision == 0 {
			ref = "current"
		}

		return watchEnded(err, "rollout "+ref, fmt.Sprintf("segue rollout status %s --watch", ref))
	}

	if a.Format != render.FormatJSONL { // the JSONL view has already printed the final state
		if err := a.Print(last, func() string { return a.RolloutReport(last) }); err != nil {
			return err
		}
	}

	if last.Phase == admin.Baking {
		a.Nextf("%s", render.NextCommands(&last.RolloutSummary))
	}

	if v := phrase.VerdictOf(&last, false); v.Result == phrase.Fail && v.Message == "" && a.Format.HumanReadable() {
		last.Message = "a gate failed" // the report has the reason
	}

	return outcome(last)
}

// watchEnded turns an interrupt or timeout into an exit error that says that the watched operation continues.
func watchEnded(err error, what, next string) error {
	switch {
	case errors.Is(err, context.Canceled):
		return &exitError{code: exitInterrupted, err: fmt.Errorf("no longer watching; %s continues", what), next: next}
	case errors.Is(err, context.DeadlineExceeded):
		return &exitError{code: exitTimeout, err: fmt.Errorf("timed out; %s continues", what), next: next}
	}

	return err
}
