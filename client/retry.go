package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second

	// A call fails once this many attempts were cut off by a gateway that stopped or crashed. The request may be
	// the cause, and further retries would then crash one gateway after another.
	maxInterruptions = 2
	// A gateway that cannot serve the request, for example because its release lacks the handler, is tried for
	// this many rounds. The address may be a load balancer, which can pick a node of a newer release next time.
	unservedRounds = 3
)

// call tries the gateways in turn, and backs off after each round.
func (c *Client) call(ctx context.Context, req *request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()

	deadline, _ := ctx.Deadline()
	gateways := int64(len(c.cfg.Gateways))
	timeout := min(c.cfg.AttemptTimeout, time.Until(deadline)/time.Duration(min(gateways, 2)))
	first := c.preferred.Load()
	r := retries{
		backoff:           clock.Backoff{Min: minBackoff, Max: maxBackoff},
		interruptionsLeft: maxInterruptions,
		unservedLeft:      unservedRounds * gateways,
	}

	for i := first; ctx.Err() == nil; {
		body, f := c.attempt(ctx, c.cfg.Gateways[i], req, timeout)
		if f == nil {
			return body, nil
		}

		next := (i + 1) % gateways
		if f.class != final && !errors.Is(ctx.Err(), context.Canceled) {
			c.preferred.CompareAndSwap(i, next)
		}

		if !r.record(f) {
			return nil, r.result(f.err)
		}

		i = next
		if i == first {
			r.pause(ctx)
		}
	}

	err := ctx.Err()
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: %w", segue.ErrDeadline, err)
	}

	if r.last != nil {
		err = fmt.Errorf("%w; last attempt: %w", err, r.last.err)
	}

	return nil, r.result(err)
}

// retries tracks the failed attempts of one call.
type retries struct {
	last              *failure
	mayHaveRun        bool
	backoff           clock.Backoff
	interruptionsLeft int
	unservedLeft      int64
}

// record counts a failed attempt and reports whether to try again.
func (r *retries) record(f *failure) bool {
	r.last, r.mayHaveRun = f, r.mayHaveRun || f.mayHaveRun

	switch f.class {
	case final:
		return false
	case interrupted:
		r.interruptionsLeft--
	case unserved:
		r.unservedLeft--
	case transient:
	}

	return r.interruptionsLeft > 0 && r.unservedLeft > 0
}

func (r *retries) pause(ctx context.Context) {
	half := r.backoff.Next() / 2
	clock.Pause(ctx, max(r.last.retryAfter, half)+rand.N(half))
}

// result wraps err in [segue.ErrOutcomeUnknown] if any attempt may have run, even if the last was refused.
func (r *retries) result(err error) error {
	if !r.mayHaveRun || errors.Is(err, segue.ErrHandler) || errors.Is(err, segue.ErrOutcomeUnknown) {
		return err
	}

	if errors.Is(err, segue.ErrApplied) { // match ErrOutcomeUnknown too, for callers that do not check ErrApplied
		return fmt.Errorf("%w%.0w", err, segue.ErrOutcomeUnknown)
	}

	return fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, err)
}
