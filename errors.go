package segue

import (
	"errors"
	"fmt"
	"strings"
)

// A Code is the stable name of an error condition on the wire, in the HTTP API and in the CLI.
// Codes never change, but releases may add new ones.
type Code string

// A ConditionError is an error that callers can act on. Test for it with [errors.Is], which
// also matches errors from other nodes: [FromCode] rebuilds them from their code.
type ConditionError struct {
	code Code
	text string
}

// Error returns the description of the condition.
func (c *ConditionError) Error() string { return c.text }

// Code returns the stable name of the condition.
func (c *ConditionError) Code() Code { return c.code }

// The error conditions. Each comment says what the caller should do.
var (
	// ErrNotOwner is returned by a node that does not own the shard. Follow
	// the hint of [NotOwnerError] or look up the owner again.
	ErrNotOwner = condition("not_owner", "this node does not own the shard")

	// ErrFenced is returned when a newer epoch or incarnation exists. Abandon the work done
	// under the old one; do not retry.
	ErrFenced = condition("fenced", "fenced by a newer epoch")

	// ErrRefused is returned when a command's precondition does not hold. Nothing was changed.
	// Check the cluster's state before retrying.
	ErrRefused = condition("refused", "the command was refused by its guard")

	// ErrOutcomeUnknown is returned when a request may or may not have taken effect. Check the
	// state, or retry with the same request ID.
	ErrOutcomeUnknown = condition("outcome_unknown", "outcome unknown")

	// ErrNoLeader is returned while the cluster has no leader. Retry later.
	ErrNoLeader = condition("no_leader", "the cluster has no leader")

	// ErrRetry is returned while the process is temporarily unavailable: its shard has no
	// owner, or the owner is unreachable or has no lease. Retry with the same request ID.
	ErrRetry = condition("retry", "temporarily unavailable")

	// ErrMailboxFull is returned when too many requests are queued for the process, or its
	// handler has met a full queue. The request had no effect. Retry later, or raise the kind's limit.
	ErrMailboxFull = condition("mailbox_full", "the mailbox of the process is full")

	// ErrBusy is returned when a process has more recent clients or request IDs than it admits. Nothing
	// was run. Retry later, or raise the kind's limit.
	ErrBusy = condition("busy", "the process has too many recent clients")

	// ErrMemoryLimit is returned for a call, follower or HTTP request that needs more memory
	// than a node can spare. Nothing was run. Retry later, or add capacity.
	ErrMemoryLimit = condition("memory_limit", "the node is near its memory limit")

	// ErrStorage is returned when the store of a durable process is full, failing
	// or unreachable. A write may take effect later: retry with the same request ID.
	ErrStorage = condition("storage_failed", "the store cannot take the write")

	// ErrNotFound is returned for a query on a process that does not exist.
	ErrNotFound = condition("not_found", "no such process")

	// ErrUnknownKind is returned for a kind that no release of the cluster
	// serves. Do not retry.
	ErrUnknownKind = condition("unknown_kind", "unknown kind")

	// ErrUnknownMessage is returned for a message that the kind does not
	// handle. Do not retry.
	ErrUnknownMessage = condition("unknown_message", "unknown message")

	// ErrKindNotServed is returned by an owner whose release does not define the kind and has
	// parked its processes. Retry after the rollout.
	ErrKindNotServed = condition("kind_not_served", "the owner's release does not serve the kind")

	// ErrNotYetServed is returned for a message that some possible owners do not handle yet.
	// Retry after the rollout.
	ErrNotYetServed = condition("not_yet_served", "some owners do not serve the message yet")

	// ErrProcessLost is returned for a process whose only copy was lost with its node. The
	// kind's WhenLost option decides whether it can restart empty.
	ErrProcessLost = condition("process_lost", "the process's state was lost with its node")

	// ErrPoisoned is returned when a handler panicked, which leaves the process intact. Do not retry.
	// A parked process also returns it, until a release that can read its state joins, and so does
	// one that a panic poisoned under Segue 0.7.0 or earlier.
	ErrPoisoned = condition("process_poisoned", "the process is poisoned by a panic")

	// ErrHandler is returned when the handler returned an error. Its turn was undone, unless
	// the kind declares that error. Do not retry.
	ErrHandler = condition("handler", "the handler returned an error")

	// ErrStartFailed is returned when the loader or the activation hook of the process failed,
	// or a process that its handler called is unavailable. The turn had no effect. Retry later.
	ErrStartFailed = condition("start_failed", "the process could not be loaded or activated")

	// ErrCallCycle is returned to a handler that calls a process which is waiting for it.
	// Nothing was run. Do not retry.
	ErrCallCycle = condition("call_cycle", "call cycle")

	// ErrBadRequest is returned for a request that can never succeed as sent.
	ErrBadRequest = condition("bad_request", "bad request")

	// ErrTooLarge is returned for a body, state or reply over its limit.
	ErrTooLarge = condition("too_large", "size limit exceeded")

	// ErrDeadline is returned when the request's deadline expired before the reply. The
	// outcome is unknown: retry with the same request ID.
	ErrDeadline = condition("deadline_exceeded", "deadline exceeded")

	// ErrStopping is returned by a node that is shutting down. Retry on another node.
	ErrStopping = condition("stopping", "the node is stopping")

	// ErrDuplicateName is returned to a node that joins with the name of another live node.
	// Restart it with another name.
	ErrDuplicateName = condition("duplicate_name", "another live node has this name")

	// ErrWrongCluster is returned to a peer of another cluster.
	ErrWrongCluster = condition("wrong_cluster", "the peer belongs to another cluster")

	// ErrUnsupported is returned to a peer that shares no protocol version with this node, or that sent a Raft
	// command that the cluster's command level does not allow yet.
	ErrUnsupported = condition("unsupported", "unsupported protocol version")

	// ErrInternal is returned for a bug or a system failure.
	ErrInternal = condition("internal", "internal error")
)

func condition(code Code, text string) *ConditionError {
	return &ConditionError{code: code, text: text}
}

// conditions lists all error conditions, for [FromCode].
func conditions() []*ConditionError {
	return []*ConditionError{
		ErrNotOwner, ErrFenced, ErrRefused, ErrOutcomeUnknown, ErrNoLeader, ErrRetry, ErrMailboxFull, ErrBusy,
		ErrNotFound, ErrUnknownKind, ErrUnknownMessage, ErrKindNotServed, ErrNotYetServed, ErrProcessLost,
		ErrPoisoned, ErrHandler, ErrBadRequest, ErrTooLarge, ErrDeadline, ErrStopping, ErrDuplicateName,
		ErrWrongCluster, ErrUnsupported, ErrInternal, ErrMemoryLimit, ErrStartFailed, ErrCallCycle, ErrStorage,
	}
}

// CodeOf returns the code of the first [ConditionError] in the tree of err, and
// the code of [ErrInternal] if there is none. It returns "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}

	if c, ok := errors.AsType[*ConditionError](err); ok {
		return c.code
	}

	return ErrInternal.code
}

// FromCode rebuilds an error received over the network. The result matches the condition with
// that code, and its text is detail. An unknown code, sent by a newer release, matches
// [ErrInternal].
func FromCode(code Code, detail string) error {
	for _, c := range conditions() {
		if c.code == code {
			if detail == "" || detail == c.text {
				return c
			}

			err := &remoteError{cause: c, detail: detail}
			//stylecheck:prose this package cannot import wiretext, whose golden file fixes the text
			if code == ErrPoisoned.code && strings.HasSuffix(detail, "; "+ErrPanicRecovered.Error()) {
				return &taggedError{err, ErrPanicRecovered}
			}

			return err
		}
	}

	return fmt.Errorf("%s (%s): %w", detail, code, ErrInternal)
}

// remoteError is a condition received from a peer, with the peer's error text.
type remoteError struct {
	cause  *ConditionError
	detail string
}

func (e *remoteError) Error() string { return e.detail }
func (e *remoteError) Unwrap() error { return e.cause }

// A NotOwnerError is an [ErrNotOwner] with a hint at the current owner.
type NotOwnerError struct {
	Shard ShardID
	Owner NodeID // a hint; zero if unknown
	Epoch Epoch
}

// Error formats e on one line.
func (e *NotOwnerError) Error() string {
	return fmt.Sprintf("shard %d is owned by node %s at epoch %d", e.Shard, e.Owner, e.Epoch)
}

// Unwrap returns [ErrNotOwner].
func (e *NotOwnerError) Unwrap() error { return ErrNotOwner }
