package router

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/rpc"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

var errNotSent = errors.New("the request was not sent")

// withUnknownOutcome adds to the last attempt's error that an earlier attempt may have run. Otherwise the request would count
// as refused, and its sequence number would be reused.
func withUnknownOutcome(err, unknown error) error {
	if unknown == nil || errors.Is(err, unknown) {
		return err
	}

	return fmt.Errorf("%w (an earlier attempt may have run: %w)", err, unknown)
}

// ReplyFailed returns the error for a request whose handler ran but whose reply cannot be delivered. For a write
// it adds [segue.ErrApplied], so that the caller knows that the write took effect.
func ReplyFailed(query bool, err error) error {
	if query {
		return err
	}

	return fmt.Errorf("%w; %w", err, segue.ErrApplied)
}

// ErrUnreadable means that this release cannot decode a response. A retry would get the same response.
var ErrUnreadable = errors.New("failed to decode the response")

// Retryable reports whether another attempt may succeed. Retrying is safe, because the owner deduplicates a
// request that has already run.
func Retryable(err error) bool {
	if errors.Is(err, ErrUnreadable) || errors.Is(err, lifecycle.ErrStopped) || errors.Is(err, ErrPoisonRequest) {
		return false
	}

	return errors.Is(err, segue.ErrRetry) || errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrNoLeader) ||
		errors.Is(err, segue.ErrStopping) || errors.Is(err, segue.ErrNotOwner)
}

// memoryPatience is how long a call is retried while its owner is short of memory, which packing often frees.
const memoryPatience = time.Second

// awaitsMemory reports whether to retry a call that the memory governor has refused. It gives up well before the
// deadline, so that the caller learns the reason.
func (q *Request) awaitsMemory(err error, now time.Time) bool {
	return errors.Is(err, segue.ErrMemoryLimit) && q.tracked() && now.Sub(q.began) < memoryPatience && time.Until(q.until) > 3*MaxBackoff
}

// silent reports whether an attempt failed because the owner went silent: its network failed, or it stalled and
// was fenced. That is no evidence that the request crashes nodes.
func silent(err error) bool {
	return errors.Is(err, syscall.ETIMEDOUT) || errors.Is(err, rpc.ErrStopped)
}

// ownerAway returns the error for a call to a shard whose owner is suspended or fenced.
func ownerAway(c *cluster.Cluster, shard segue.ShardID, owner segue.NodeID) (err error) {
	c.Table(func(t *ownership.Table) {
		why := "is unreachable; waiting for it to recover"

		switch holder, awaited := t.AwaitedFor(shard); {
		case awaited && holder == owner:
			why = "is stopped and the shard is reserved for it; " + ownership.AwaitAdvice(owner)
		case awaited:
			why = fmt.Sprintf("has no copy, and the shard is reserved for its stopped mirror %s; %s",
				t.Members[holder].Name, ownership.AwaitAdvice(holder))
		}

		err = fmt.Errorf("shard %d: owner %s %s: %w", shard, t.Members[owner].Name, why, segue.ErrRetry)
	})

	return err
}

// yielding refuses a request while this cluster yields to a second one. That includes queries, which would present
// missing state as empty. Built-in reads pass, so that an operator can save what was written here.
func (rt *Router) yielding(addr segue.Address, message string, readOnly bool) error {
	why := rt.Cluster.Yielding()
	if why == nil {
		return nil
	}

	if k := rt.Kinds[addr.Kind]; readOnly && (k == nil || k.Handlers[message] == nil) {
		return nil
	}

	return fmt.Errorf("%s: %w: %w", addr, why, segue.ErrRetry)
}

// deadlineExceeded returns the error for a request that timed out or was canceled. The error matches the cause of
// ctx, and [segue.ErrOutcomeUnknown] for a write that may have run.
func (rt *Router) deadlineExceeded(ctx context.Context, q *Request, last, unknown error) error {
	cause := context.Cause(ctx)
	if cause == nil {
		cause = context.DeadlineExceeded // the request's deadline passed before ctx ended
	}

	e := &deadlineError{addr: q.Addr, last: last, conditions: []error{segue.ErrDeadline, cause}}

	if errors.Is(ctx.Err(), context.Canceled) && !errors.Is(cause, context.DeadlineExceeded) {
		e.conditions[0] = context.Canceled

		if !q.ReadOnly && (q.Outcome.Redirect || !q.first.IsZero()) { // a node may have forwarded the write before it redirected
			unknown = segue.ErrOutcomeUnknown
		}
	}

	if errors.Is(cause, lifecycle.ErrStopped) { // the code must not claim a refusal if the write may have run
		e.conditions[0], e.last = cmp.Or(unknown, cause), nil
	}

	if errors.Is(last, errAwaitsShard) {
		e.conditions = append(e.conditions, segue.ErrNotYetServed)
	}

	if unknown != nil {
		e.conditions = append(e.conditions, unknown)
	}

	return e
}

// A deadlineError reports that a request timed out or was canceled.
type deadlineError struct {
	addr       segue.Address
	last       error   // the last attempt's error; only used in the text
	conditions []error // the errors that it matches; the first appears in the text
}

// Error formats e on one line.
func (e *deadlineError) Error() string {
	text := e.addr.String() + ": " + e.conditions[0].Error()
	if e.last != nil {
		text += "; last error: " + e.last.Error()
	}

	return text
}

// Unwrap returns the errors that e matches.
func (e *deadlineError) Unwrap() []error { return e.conditions }
