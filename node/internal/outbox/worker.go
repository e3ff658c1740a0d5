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

// worker brings the messages of one process to their receivers. Each has a goroutine of its
// own while there is something for it: who takes nothing keeps others from nothing.
type worker struct {
	svc   *Service
	from  segue.Address
	slots chan struct{} // for those who send something at the moment
	idle  chan struct{} // told when no receiver is left
	wg    sync.WaitGroup

	mu        sync.Mutex         // guards the fields below
	active    map[string]int     // receivers with a delivery under way, and their undelivered messages
	delivered []handoff.ClientID // what the process may forget
	dead      []host.DeadLetter  // undeliverable, and still in the outbox
}

// begin sends messages to all receivers that nobody is at. Those to one receiver go one
// after the other, in their order.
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
		if c.active[receiver] = len(list); busy {
			continue
		}

		c.wg.Go(func() {
			c.deliver(ctx, list)

			c.mu.Lock()
			defer c.mu.Unlock()

			if delete(c.active, receiver); len(c.active) == 0 {
				wake.Signal(c.idle)
			}
		})
	}
}

// deliver sends messages to one receiver until it has taken all of them.
func (c *worker) deliver(ctx context.Context, list []*handoff.Outgoing) {
	var d delivery

	for _, o := range list {
		if !c.deliverOne(ctx, o, &d) {
			return
		}
	}
}

// A delivery is what the messages to one receiver have in common.
type delivery struct {
	warned    bool
	undefined time.Time // since when they are refused and no member defines them; zero if they are not
}

// deliverOne retries a message until it is delivered or dead. It reports false if ctx ends first.
func (c *worker) deliverOne(ctx context.Context, o *handoff.Outgoing, d *delivery) bool {
	cost, began := host.DecodeCrashHistory(o.Note), time.Now()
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

		err := c.svc.send(ctx, c.from, o, &cost)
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

// wait waits until no receiver is left, for a time at most or until the process has sent
// something more, and reports whether none is.
func (c *worker) wait(ctx context.Context, sent <-chan struct{}, most time.Duration) bool {
	c.mu.Lock()
	none := len(c.active) == 0
	c.mu.Unlock()

	if none { // all were as fast, or the process could not forget what they took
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

// acknowledge tells the process what it may forget.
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

// unacknowledged returns what the process may forget.
func (c *worker) unacknowledged() []handoff.ClientID {
	c.mu.Lock()
	defer c.mu.Unlock()

	return slices.Clip(c.delivered)
}

// acknowledged tells that the process has forgotten what was returned last. What it has not, as
// in an outage, is not sent again: its receiver may have forgotten it before.
func (c *worker) acknowledged(taken []handoff.ClientID) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.delivered = c.delivered[len(taken):]
}
