package node

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A Turn is one run of a handler for one message. It is valid until the handler returns and
// must not be used by another goroutine.
type Turn host.Turn

// MaxTimers is the maximum number of timers of one process.
const MaxTimers = host.MaxTimers // 1024

// MaxDeadLetterBytes is the size of a process's dead letters at which its failed timers and messages keep being retried instead of
// becoming further ones. Dead letters are never evicted.
const MaxDeadLetterBytes = host.MaxDeadLetterBytes // 4 << 20

// Address returns the process's address. It has the kind's primary name, even if the caller
// used an alias.
func (t *Turn) Address() segue.Address { return (*host.Turn)(t).Address() }

// Key returns the key of the process.
func (t *Turn) Key() string { return (*host.Turn)(t).Key() }

// Token returns the turn's fencing token. An external store that records the highest token of
// each process and rejects lower ones is safe from turns on a former owner.
func (t *Turn) Token() segue.Token { return (*host.Turn)(t).Token() }

// Now returns the time of the turn, which is constant during it. Handlers should use it
// instead of the system clock: if this machine's clock is wrong, Now follows those of most nodes.
// The gate "answers" also gives both releases the same Now, so it can compare results that depend on the time.
func (t *Turn) Now() time.Time { return (*host.Turn)(t).Now().Time }

// Instant is [Turn.Now] with its uncertainty.
//
// Unsupported: only Segue's own packages may use it.
func (t *Turn) Instant(wire.Internal) clustertime.Instant { return (*host.Turn)(t).Now() }

// Rand returns a source of random numbers for this turn.
func (t *Turn) Rand() *rand.Rand { return (*host.Turn)(t).Rand() }

// Log returns a logger with the process's address as an attribute.
func (t *Turn) Log() *slog.Logger { return (*host.Turn)(t).Log() }

// After sets a timer that sends the process a message once, after d. It is the untyped form of [Handle.After],
// which most code should use. The timer moves with the process, takes effect when the turn ends, and replaces any
// timer with the same ID. In its turn, [Turn.Now] has advanced by at least d. Timers that are due together fire in the order in
// which they were set. If its turn fails, it is retried (see [Retry]). It becomes a dead letter if it crashes two nodes.
//
// After returns an error if the message has no handler or cannot be encoded, if the process
// has too many timers, or if it is called from a query or after the handler has returned.
func (t *Turn) After(id string, d time.Duration, message any) error {
	return (*host.Turn)(t).After(id, d, message)
}

// Every is [Turn.After] for a timer that repeats until it is canceled or replaced. It is the untyped form of
// [Handle.Every], which most code should use. The period is at least a millisecond, and the first tick comes after
// one period. Ticks that are missed while the process is busy or unavailable are merged into one. A failed
// tick is retried until the next one replaces it.
func (t *Turn) Every(id string, period time.Duration, message any) error {
	return (*host.Turn)(t).Every(id, period, message)
}

// Cancel removes a timer, if there is one. A query that calls it fails with
// [segue.ErrBadRequest].
func (t *Turn) Cancel(id string) { (*host.Turn)(t).Cancel(id) }

// End deletes the process, with its state and timers, when the turn ends. Messages that it has
// sent are still delivered. The next message recreates it. A query that calls End fails with
// [segue.ErrBadRequest].
func (t *Turn) End() { (*host.Turn)(t).End() }

// Send sends a message to a process, which may be this one, when the turn ends. It is the untyped form of
// [Handle.Send], which most code should use. There is no reply; to get a result, have the receiver send a message
// back. Unlike a [Call] from a handler, Send does not block this process.
//
// The message is committed atomically with the turn's changes: if they are lost, it is never sent. It takes effect
// once, even if either process moves. If the sender's node fails after delivery, the message is sent again. The
// receiver recognizes the duplicate however late it comes, unless it has meanwhile seen 500,000 newer messages
// (see [Limits]).
//
// Messages from one process to another arrive in order, and temporary failures are retried indefinitely. A message
// becomes a dead letter of the sender if it is permanently rejected, if no member of the cluster has defined it
// for 30 seconds (after a rollback, for example), or if nodes crash twice while handling it (five times if the
// receiver's kind is durable). Later messages overtake a dead letter, which is kept until an operator retries or
// discards it with "segue dead-letters".
//
// Send returns an error if the address or its kind is unknown, if the message is a query, has
// no handler or cannot be encoded, or if it is called from a query or after the handler has returned.
//
// An outbox holds 4 MiB, of which one receiver may use as much as remains free. Beyond that, Send fails with [segue.ErrMailboxFull].
// Return that error to undo the turn: a caller may then try again, and a timer or sent message waits. A broadcast may skip the receiver
// instead. If the messages of the turn would not fit an empty outbox, the error is [segue.ErrTooLarge].
func (t *Turn) Send(address string, message any) error { return (*host.Turn)(t).Send(address, message) }

// Deadline returns when the caller stops waiting for this turn. It reports false for a timer.
func (t *Turn) Deadline() (time.Time, bool) { return (*host.Turn)(t).Deadline() }

// Context returns a context for the handler's blocking operations. It carries the turn's span
// if the caller is traced. Until the handler returns, a [Call] with it inherits
// [Turn.Deadline], and fails at once with [segue.ErrCallCycle] if its target is waiting for
// this turn. Such a call takes effect once even if the turn is repeated or retried, provided that the turn
// makes its calls of one message to one process in the same order. Undoing the turn does not undo the call.
//
// The context itself is never canceled, so that a caller's timeout cannot interrupt an
// external write. Give other I/O a deadline.
func (t *Turn) Context() context.Context { return (*host.Turn)(t).Context() }
