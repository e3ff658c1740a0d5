package outbox

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Service delivers the messages of local processes.
type Service struct {
	Cluster      *cluster.Cluster
	Kinds        map[string]*kind.Kind // by primary name, not by alias
	Host         *host.Host
	Lifecycle    *lifecycle.State
	Router       *router.Router
	Catalogs     *peer.Catalogs
	Log          *slog.Logger
	DeadLettered func() // counts an undeliverable message
	// Barrier calls send when a running backup allows the delivery, or returns a transient error.
	Barrier func(ctx context.Context, from, to segue.Address, send func() error) error

	waiting waitList
}

// Bounds of the pause between delivery attempts.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// batchWindow is how long a worker waits for all receivers, so that one turn of the sender can remove all delivered
// messages. Slower deliveries are acknowledged later. It also limits how long further messages reuse a slot.
const batchWindow = 10 * time.Millisecond

// list reads the outbox of a process. The turns that sent the listed messages cannot be rolled back: the reply to
// a read is released only under a valid lease, and after the mirror and, during a handoff, the source have stored
// the state.
func (ob *Service) list(ctx context.Context, of segue.Address) ([]handoff.Outgoing, error) {
	reply, err := ob.Router.Read(ctx, of, host.OutboxMessage)
	if errors.Is(err, segue.ErrNotFound) {
		ob.Host.Listed(of, nil)
	}

	if err != nil {
		return nil, err
	}

	var list []handoff.Outgoing
	if err := wire.Unmarshal(reply.Bytes, &list, codec.Limits()); err != nil {
		return nil, fmt.Errorf("messages of %s: %w", of, err)
	}

	ob.Host.Listed(of, list)

	return list, nil
}

// acknowledge removes delivered messages from the outbox of a process.
func (ob *Service) acknowledge(ctx context.Context, of segue.Address, taken []handoff.ClientID) error {
	b, err := wire.Marshal(taken)
	if err != nil {
		return fmt.Errorf("messages of %s: %w", of, err)
	}

	_, err = ob.Router.Write(ctx, of, host.SentMessage, b)

	return err
}

// send delivers one message, and updates c, the list of owners that the message may have crashed. It returns nil
// if the receiver's handler ran.
func (ob *Service) send(ctx context.Context, from segue.Address, o *handoff.Outgoing, c *crashlog.History) error {
	to, err := segue.ParseAddress(o.To)
	if err == nil {
		q := ob.Router.Acquire()
		q.Addr = to
		q.ID = o.Request.Client
		q.Want = host.WantNothing
		q.Body = o.Request.Body
		q.Sender = from
		q.History = *c

		if k := ob.Kinds[to.Kind]; k != nil && k.Handlers[q.Body.Name] != nil {
			q.Handler = k.Handlers[q.Body.Name]
			q.Message = q.Handler.Message
		}

		err = ob.Barrier(ctx, from, to, func() error { return ob.Router.Call(ctx, q) })
		*c = q.History
		ob.Router.Release(q)
	}

	if errors.Is(err, segue.ErrHandler) {
		ob.Log.WarnContext(ctx, "handler returned an error for a message from another process",
			"process", o.To, "from", from.String(), "message", o.Request.Body.Name, "err", err)

		return nil
	}

	return err
}

// undeliverable reports whether a failed delivery must become a dead letter. A message whose kind or name the
// owner does not know is retried instead, as long as some member defines it. So is a message to a parked receiver.
func undeliverable(err error) bool {
	return err != nil && !transient(err) && !parked(err) &&
		!errors.Is(err, segue.ErrUnknownKind) && !errors.Is(err, segue.ErrUnknownMessage)
}

// parked distinguishes a parked receiver from a poisoned one by the error text, because released versions of Segue
// return [segue.ErrPoisoned] for both.
func parked(err error) bool {
	return errors.Is(err, segue.ErrPoisoned) && wiretext.IsParked(err.Error())
}

// transient reports whether a failed request may succeed later without an operator's action.
func transient(err error) bool {
	if errors.Is(err, router.ErrPoisonRequest) || errors.Is(err, router.ErrUnreadable) {
		return false
	}

	for _, e := range [...]error{
		segue.ErrRetry, segue.ErrOutcomeUnknown, segue.ErrNoLeader, segue.ErrNotOwner, segue.ErrStopping, segue.ErrDeadline,
		segue.ErrStorage,
		segue.ErrMemoryLimit, segue.ErrMailboxFull, segue.ErrBusy, segue.ErrNotYetServed,
		segue.ErrKindNotServed, context.Canceled, context.DeadlineExceeded,
	} {
		if errors.Is(err, e) {
			return true
		}
	}

	return false
}

// RetryTimers fires, one at a time, those timers of a process that are suspected of having crashed a node.
func (ob *Service) RetryTimers(ctx context.Context, of segue.Address) {
	ob.Router.AwaitMirror(ctx, of)

	fired := ""
	backoff := clock.Backoff{Min: minBackoff, Max: maxBackoff}

	for ctx.Err() == nil && ob.Lifecycle.Runs(of) {
		timer, err := ob.Router.RecordAttempt(ctx, of, host.Attempt{})

		switch {
		case err == nil && timer == "", err != nil && !transient(err):
			return
		case err == nil:
			ob.Lifecycle.Fire(segue.ShardOf(of, ob.Cluster.Shards()), of, timer)

			// Back off only if the same timer comes up twice in a row: its turn was refused, or has set the timer
			// again.
			if timer != fired {
				fired = timer
				backoff.Reset()

				continue
			}
		}

		if !backoff.Wait(ctx) {
			return
		}
	}
}
