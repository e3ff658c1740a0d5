package kind

import (
	"cmp"
	"time"
)

// A Reason says why a process stopped running on this node. Package node documents the values.
type Reason string

// The reasons.
const (
	Moved   Reason = "moved"
	Ended   Reason = "ended"
	Expired Reason = "expired"
	Reset   Reason = "reset"
	Stopped Reason = "stopped"
)

// HasResidents reports whether the host tracks when each process of k starts and stops running on a node, which an
// activation hook or an idle timeout needs. The kind may be nil.
func (k *Kind) HasResidents() bool { return k != nil && (k.Activate != nil || k.IdleTimeout > 0) }

// MovesPassive reports whether a process of k can move while it is passive. A state with containers cannot: during
// a handoff the target sends deltas back to the source, which needs the state in memory to apply them.
func (k *Kind) MovesPassive() bool { return !k.HasResidents() && k.Layout == nil }

// A RetryPolicy says how a failed message is retried. All its values are positive; package node documents them.
type RetryPolicy struct {
	Attempts        int
	Delay, MaxDelay time.Duration
}

const (
	defaultAttempts = 10
	defaultDelay    = time.Second
	defaultMaxDelay = 5 * time.Minute
)

// DefaultRetry returns the policy of a handler for which the service has declared none.
func DefaultRetry() RetryPolicy {
	return RetryPolicy{defaultAttempts, defaultDelay, defaultMaxDelay}
}

// RetryOf returns the retry policy of a handler.
func (k *Kind) RetryOf(m *Handler) RetryPolicy {
	if p := cmp.Or(m.Retry, k.Retry); p != nil {
		return *p
	}

	return DefaultRetry()
}

// A Change declares that a field of a handler's outcome may differ between releases.
type Change struct {
	Handler string // kind.handler
	Field   string
	Why     string // "" if the field always differs, like a host name
}
