package outbox

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/deadletter"
	"github.com/segue-cluster/segue/node/internal/host"
	"github.com/segue-cluster/segue/node/internal/wake"
)

// A worker delivers the messages of one process. Each receiver with pending messages has its own goroutine, so a
// blocked receiver does not delay the others.
type worker struct {
	svc   *Service
	from  segue.Address
	slots chan struct{} // semaphore for concurrent sends
	idle  chan struct{} // signaled when active becomes empty
	wg    sync.WaitGroup

	mu        sync.Mutex         // guards the fields below
	active    map[string]int     // receivers with a delivery under way, and their undelivered messages
	delivered []handoff.ClientID // delivered, and still in the outbox
	dead      []host.DeadLetter  // undeliverable, and still in the outbox
}

// begin starts a goroutine for each receiver that has none. Messages to one receiver are sent one at a time, in
// order.
func (c *worker) begin(ctx context.Context, list []handoff.Outgoing) {
	c.mu.Lock()
	defer c.mu.Unlock()

	to := map[string][]*handoff.Outgoing{}

	for i := range list {
		if o := &list[i]; !c.finished(o.Request.Client) {
			to[o.To] = append(to[o.To], o)
		}
	}

	for receiver, list := range to {
		_, busy := c.active[receiver]
		c.active[receiver] = len(list)
		if busy {
			continue
		}

		c.wg.Go(func() {
			c.deliver(ctx, list)

			c.mu.Lock()
			defer c.mu.Unlock()

			delete(c.active, receiver)
			if len(c.active) == 0 {
				wake.Signal(c.idle)
			}
		})
	}
}

// deliver sends messages to one receiver until each is delivered or dead.
func (c *worker) deliver(ctx context.Context, list []*handoff.Outgoing) {
	var d delivery

	for _, o := range list {
		if !c.deliverOne(ctx, o, &d) {
			return
		}
	}
}

// A delivery is the retry state that the messages to one receiver share.
type delivery struct {
	warned    bool
	undefined time.Time // since when no member has had a handler for the refused messages; otherwise zero
}

// deliverOne retries a message until it is delivered or dead. It reports false if ctx ends first.
func (c *worker) deliverOne(ctx context.Context, o *handoff.Outgoing, d *delivery) bool {
	history, began := host.DecodeCrashHistory(o.Note), time.Now()
	backoff := clock.Backoff{Min: minBackoff, Max: maxBackoff}

	defer func() {
		if backoff.Last() == maxBackoff {
			c.svc.waiting.remove(route{c.from, o.To})
		}
	}()

	for {
		select {
		case c.slots <- struct{}{}:
		case <-ctx.Done():
			return false
		}

		err := c.svc.send(ctx, c.from, o, &history)
		<-c.slots

		switch {
		case err == nil, undeliverable(err):
			c.finish(ctx, o, err)

			return true
		case !c.svc.undefined(o, err):
			d.undefined = time.Time{}
		case d.undefined.IsZero():
			d.undefined = time.Now()
		case time.Since(d.undefined) >= undefinedGrace:
			c.finish(ctx, o, fmt.Errorf("no member of the cluster defines the message: %w", err))

			return true
		}

		wait := backoff.Next()
		if wait == maxBackoff {
			c.reportWaiting(ctx, o, d, began, err)
		}

		if !clock.Pause(ctx, wait) {
			return false
		}
	}
}

func (c *worker) reportWaiting(ctx context.Context, o *handoff.Outgoing, d *delivery, since time.Time, err error) {
	c.mu.Lock()
	count := c.active[o.To]
	c.mu.Unlock()

	c.svc.waiting.set(route{c.from, o.To}, &Waiting{
		Sender: c.from.String(), Receiver: o.To, Message: o.Request.Body.Name, Count: count,
		Since: since.UnixMilli(), Reason: wire.Clip(err.Error(), host.MaxDeadReason),
	})

	if !d.warned {
		d.warned = true
		c.svc.Log.WarnContext(ctx, "outbox is waiting for a receiver", "process", c.from.String(), "receiver", o.To,
			"messages", count, "because", err)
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

	if err == nil {
		c.delivered = append(c.delivered, o.Request.Client)
	} else {
		c.dead = append(c.dead, host.DeadLetter{ID: o.Request.Client, At: time.Now().UnixMilli(), Reason: wire.Clip(err.Error(), host.MaxDeadReason)})
	}
}

// finished reports whether a message of the outbox must not be sent again. The lock is held.
func (c *worker) finished(id handoff.ClientID) bool {
	return slices.Contains(c.delivered, id) || slices.ContainsFunc(c.dead, func(d host.DeadLetter) bool { return d.ID == id })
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

// wait reports true once all deliveries have finished. It reports false if, before that, the time limit passes,
// sent is signaled or ctx ends.
func (c *worker) wait(ctx context.Context, sent <-chan struct{}, most time.Duration) bool {
	c.mu.Lock()
	none := len(c.active) == 0
	c.mu.Unlock()

	if none { // all have finished already, or the caller only has to retry acknowledge
		select {
		case <-c.idle:
		default:
		}

		return true
	}

	t := time.NewTimer(most)
	defer t.Stop()

	select {
	case <-c.idle:
		return true
	case <-sent:
	case <-t.C:
	case <-ctx.Done():
	}

	return false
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
