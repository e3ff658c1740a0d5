package outbox

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A worker delivers the messages of one process, until its outbox is empty or it has moved to another node, which
// then continues. Each receiver has its own [delivery], so a blocked receiver does not delay the others.
type worker struct {
	svc       *Service
	scheduler *Scheduler
	from      segue.Address
	schedule  schedule     // guarded by the scheduler's lock
	routes    atomic.Int32 // len(active), for the scheduler
	listed    atomic.Int32 // messages in the latest listing, for the scheduler

	// Owned by the running pass.
	life    context.Context // ends the deliveries; set by the first pass
	cancel  context.CancelFunc
	backoff clock.Backoff

	mu        sync.Mutex          // guards the fields below
	active    map[string]int      // receivers with a delivery under way, and their undelivered messages
	delivered []handoff.ClientID  // delivered, and still in the outbox
	dead      []host.DeadLetter   // undeliverable, and still in the outbox
	blocked   map[string][]string // receivers that have refused their latest message, with the tags of [wiretext.WaitsFor]
}

// pass removes the finished messages from the outbox, and begins to deliver the new ones. After a failure it returns
// the pause before the next pass.
func (c *worker) pass(ctx context.Context) (pause time.Duration, done bool) {
	if c.life == nil {
		c.life, c.cancel = context.WithCancel(ctx)
	}

	failed := errors.Join(c.acknowledge(ctx), c.storeDead(ctx)) != nil
	c.scheduler.listing(c)

	var (
		list []handoff.Outgoing
		err  error
	)

	if c.svc.Lifecycle.Runs(c.from) {
		list, err = c.svc.list(ctx, c.from)
	}

	if len(list) == 0 && !transient(err) {
		c.end()

		return 0, true
	}

	c.listed.Store(int32(len(list)))
	c.begin(c.life, list)

	if failed || err != nil {
		return c.backoff.Next(), false
	}

	c.backoff.Reset()

	return 0, false
}

// end cancels the remaining deliveries.
func (c *worker) end() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.cancel()

	for receiver := range c.active {
		c.svc.waiting.remove(route{c.from, receiver})
	}
}

// begin starts a delivery for each receiver that has none.
func (c *worker) begin(ctx context.Context, list []handoff.Outgoing) {
	c.mu.Lock()
	defer c.mu.Unlock()

	to, finished := map[string][]*handoff.Outgoing{}, c.finished()

	for i := range list {
		if o := &list[i]; !finished[o.Request.Client] {
			to[o.To] = append(to[o.To], o)
		}
	}

	for receiver, list := range to {
		_, busy := c.active[receiver]
		c.active[receiver] = len(list)
		if busy {
			continue
		}

		c.routes.Add(1)
		c.submit(ctx, &delivery{to: receiver, rest: list})
	}
}

// A delivery sends messages to one receiver, one at a time and in order, until each is delivered or dead.
type delivery struct {
	to        string
	rest      []*handoff.Outgoing
	retry     *retryState // of rest[0]; nil before its first attempt
	warned    bool
	undefined time.Time // since when no member has had a handler for the refused messages; otherwise zero
}

type retryState struct {
	history crashlog.History
	began   time.Time
	backoff clock.Backoff
}

func (c *worker) submit(ctx context.Context, d *delivery) {
	c.scheduler.submit(c, d.to, func() { c.deliver(ctx, d) })
}

// deliver sends messages until one fails or batchWindow has passed, and schedules the rest.
func (c *worker) deliver(ctx context.Context, d *delivery) {
	for began := time.Now(); len(d.rest) > 0 && ctx.Err() == nil; {
		if wait := c.attempt(ctx, d); wait > 0 {
			time.AfterFunc(wait, func() { c.submit(ctx, d) })

			return
		}

		if d.retry.backoff.Last() == maxBackoff {
			c.svc.waiting.remove(route{c.from, d.to})
		}

		d.rest, d.retry = d.rest[1:], nil
		if len(d.rest) > 0 && time.Since(began) >= batchWindow {
			c.submit(ctx, d)

			return
		}
	}

	c.mu.Lock()
	delete(c.active, d.to)
	c.mu.Unlock()

	if c.routes.Add(-1) == 0 {
		c.scheduler.replan(c)
	}
}

// attempt sends the first message once. It returns the pause before a retry, or 0 if the message is delivered or dead.
func (c *worker) attempt(ctx context.Context, d *delivery) time.Duration {
	if c.scheduler.outdated(c) {
		return maxBackoff
	}

	o := d.rest[0]
	if d.retry == nil {
		d.retry = &retryState{history: crashlog.Decode(o.Note), began: time.Now(), backoff: newBackoff()}
	}

	err := c.svc.send(ctx, c.from, o, &d.retry.history)

	switch {
	case err == nil, undeliverable(err):
		c.finish(ctx, o, err)

		return 0
	case !c.svc.undefined(o, err):
		d.undefined = time.Time{}
	case d.undefined.IsZero():
		d.undefined = time.Now()
	case time.Since(d.undefined) >= undefinedGrace:
		c.finish(ctx, o, fmt.Errorf("no member of the cluster defines the message: %w", err))

		return 0
	}

	c.noteRefusal(d.to, err)

	wait := d.retry.backoff.Next()
	if wait == maxBackoff {
		c.reportWaiting(ctx, d, err)
	}

	return wait
}

func (c *worker) reportWaiting(ctx context.Context, d *delivery, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if ctx.Err() != nil { // [worker.end] has removed the report, which must not be added again
		return
	}

	reason, _ := wiretext.CutWaitsFor(err.Error())
	c.svc.waiting.set(route{c.from, d.to}, &Waiting{
		Sender: c.from.String(), Receiver: d.to, Message: d.rest[0].Request.Body.Name, Count: c.active[d.to],
		Since: d.retry.began.UnixMilli(), Reason: wire.Clip(reason, host.MaxDeadReason), full: errors.Is(err, segue.ErrMailboxFull),
	})

	if !d.warned {
		d.warned = true
		c.svc.Log.WarnContext(ctx, "outbox is waiting for a receiver", "process", c.from.String(), "receiver", d.to,
			"messages", c.active[d.to], "because", reason)
	}
}

// finish records that a message was delivered, or why it cannot be.
func (c *worker) finish(ctx context.Context, o *handoff.Outgoing, err error) {
	if err != nil {
		c.svc.DeadLettered()
		c.svc.Log.ErrorContext(ctx, "message is undeliverable; keeping it as a dead letter",
			"process", o.To, "from", c.from.String(), "message", o.Request.Body.Name, "err", err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.blocked, o.To)

	if err == nil {
		c.delivered = append(c.delivered, o.Request.Client)
	} else {
		c.dead = append(c.dead, host.DeadLetter{
			ID:     o.Request.Client,
			At:     time.Now().UnixMilli(),
			Reason: wire.Clip(err.Error(), host.MaxDeadReason),
		})
	}
}

// finished returns the messages of the outbox that must not be sent again. The lock is held.
func (c *worker) finished() map[handoff.ClientID]bool {
	ids := make(map[handoff.ClientID]bool, len(c.delivered)+len(c.dead))
	for _, id := range c.delivered {
		ids[id] = true
	}

	for i := range c.dead {
		ids[c.dead[i].ID] = true
	}

	return ids
}

// noteRefusal records that a receiver has refused a message, and for which processes it waits.
func (c *worker) noteRefusal(receiver string, err error) {
	_, tags := wiretext.CutWaitsFor(err.Error())

	c.mu.Lock()
	defer c.mu.Unlock()

	c.blocked[receiver] = tags
}

// waitsFor implements [host.Hooks].WaitsFor.
func (c *worker) waitsFor(receiver string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	tags, blocked := c.blocked[receiver]
	if !blocked {
		tags = slices.Concat(slices.Collect(maps.Values(c.blocked))...)
	}

	return slices.Compact(slices.Sorted(slices.Values(tags)))
}

// storeDead has the process move its undeliverable messages to its dead letters.
func (c *worker) storeDead(ctx context.Context) error {
	c.mu.Lock()
	dead := slices.Clip(c.dead)
	c.mu.Unlock()

	if len(dead) == 0 {
		return nil
	}

	if _, err := c.svc.EditDeadLetters(ctx, c.from, &deadletter.Edit{Add: dead}); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.dead = c.dead[len(dead):]

	return nil
}

// acknowledge removes the delivered messages from the sender's outbox.
func (c *worker) acknowledge(ctx context.Context) error {
	taken := c.unacknowledged()
	if len(taken) == 0 {
		return nil
	}

	err := c.svc.acknowledge(ctx, c.from, taken)
	if err == nil {
		c.acknowledged(taken)
	}

	return err
}

// unacknowledged returns the delivered messages that are still in the outbox.
func (c *worker) unacknowledged() []handoff.ClientID {
	c.mu.Lock()
	defer c.mu.Unlock()

	return slices.Clip(c.delivered)
}

// acknowledged forgets the messages that have left the outbox. Until then the worker remembers them so as not to
// resend them: in a long outage, the receiver may forget their IDs.
func (c *worker) acknowledged(taken []handoff.ClientID) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.delivered = c.delivered[len(taken):]
}
