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
	"github.com/segue-cluster/segue/internal/clock"
)

// Times of a watch.
const (
	defaultInterval = 250 * time.Millisecond
	minInterval     = 10 * time.Millisecond
	pollTimeout     = 5 * time.Second  // of one question
	patience        = 30 * time.Second // without an answer
	queueTimeout    = 10 * time.Minute // until another rollout has ended
)

// watchFlags are the flags of commands that can watch.
type watchFlags struct {
	on          bool
	interval    time.Duration
	failOnPause bool
	queues      bool // behind another rollout
}

func (w *watchFlags) add(cmd *cobra.Command) {
	w.addUntil(cmd, "wait until all shards have moved or moved back; if already baking, until the bake ends")
	cmd.Flags().BoolVar(&w.failOnPause, "fail-on-pause", false, "with --watch: exit with 10 if the rollout pauses")
}

// addUntil adds --watch with its help text, and --interval.
func (w *watchFlags) addUntil(cmd *cobra.Command, help string) {
	cmd.Flags().BoolVarP(&w.on, "watch", "w", false, help)
	cmd.Flags().DurationVar(&w.interval, "interval", defaultInterval, "polling interval for --watch")
}

// limit is the default time of the command: a watch has none.
func (w *watchFlags) limit() time.Duration {
	if w.on {
		return 0
	}

	return w.change()
}

// change is the default time for the change itself.
func (w *watchFlags) change() time.Duration {
	if w.queues {
		return queueTimeout
	}

	return defaultTimeout
}

// asking limits the time for the change itself, which precedes a watch.
func (w *watchFlags) asking(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.on {
		return context.WithTimeout(ctx, w.change())
	}

	return context.WithCancel(ctx) // it has the time of the command
}

// A poller asks again and again, and bears with a node that does not answer for
// a while.
type poller struct {
	a        *app
	interval time.Duration
	note     func(format string, args ...any) // tells people what is wrong
	silent   time.Time                        // since when there is no answer, zero if there is one
	answered bool                             // at least once
}

// poll calls ask, with a limited time, until it is done or fails with an error
// that patience does not mend.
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

// tolerate returns nil for an error that may pass.
func (p *poller) tolerate(err error) error {
	passing := errors.Is(err, admin.ErrUnreachable) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, segue.ErrRetry) || errors.Is(err, segue.ErrNoLeader) || errors.Is(err, segue.ErrNotFound)

	switch {
	case !p.answered || !passing:
		return err
	case p.silent.IsZero():
		p.silent = p.a.Now()
		p.note("%v; retrying for up to %s", err, patience)
	case p.a.Now().Sub(p.silent) > patience:
		return err
	}

	return nil
}

// follow shows a rollout until everything has moved, or until it ends, and prints how it
// is then, which outcome turns into an exit code. What is known of it begins with its
// revision, 0 for the newest one, and its phase, "" if that is not known.
func (a *app) follow(
	ctx context.Context, c *admin.Client, last admin.Rollout, w watchFlags, outcome func(admin.Rollout) error,
) error {
	v := a.NewView()
	p := &poller{a: a, interval: w.interval, note: func(format string, args ...any) {
		v.Clear()
		a.Notef(format, args...)
	}}

	bake := false // it is what is watched

	err := p.poll(ctx, func(ctx context.Context) (bool, error) {
		ro, err := c.Rollout(ctx, last.Revision)
		if err != nil {
			return false, err
		}

		bake = bake || last.Phase == "" && ro.Phase == admin.Baking
		last = ro // the newest one, from now on by its number
		v.Show(ro)

		return ro.Phase.Ended() || ro.Phase == admin.Paused && w.failOnPause || ro.Phase == admin.Baking && !bake, nil
	})

	v.Clear()

	if err != nil {
		ref := render.Number(last.Revision)
		if last.Revision == 0 {
			ref = "current"
		}

		return goesOn(err, "rollout "+ref, fmt.Sprintf("segue rollout status %s --watch", ref))
	}

	if a.Format != render.FormatJSONL { // its last line said it
		if err := a.Print(last, func() string { return a.RolloutText(last) }); err != nil {
			return err
		}
	}

	if last.Phase == admin.Baking {
		a.Nextf("%s", render.NextCommands(&last.RolloutSummary))
	}

	return outcome(last)
}

// goesOn says that what is watched goes on when the watch ends before.
func goesOn(err error, what, next string) error {
	switch {
	case errors.Is(err, context.Canceled):
		return &exitError{code: exitInterrupted, err: fmt.Errorf("no longer watching; %s continues", what), next: next}
	case errors.Is(err, context.DeadlineExceeded):
		return &exitError{code: exitTimeout, err: fmt.Errorf("timed out; %s continues", what), next: next}
	}

	return err
}
