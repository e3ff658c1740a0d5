package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	// The number of concurrent requests while campaigns, the example's processes, are created and checked.
	workers           = 32
	recheck           = 100 * time.Millisecond // interval between reads of a campaign with pending offers or grants
	grantMargin       = 10 * time.Second       // wait for a grant, a donation from one campaign to another, to arrive
	initialOfferEvery = 10                     // every nth campaign begins with an offer, which a timer later expires
)

// storyLength is the length of a campaign's description. It makes the state about a kilobyte.
const storyLength = 850

// open creates all campaigns by sending each the message "open".
func (d *demonstration) open(ctx context.Context) error {
	d.step("open %d campaigns", d.cfg.Processes)

	began := time.Now()
	story := strings.Repeat("A well for the village. ", storyLength)[:storyLength]

	err := d.each(ctx, func(ctx context.Context, i int, c *campaign) error {
		_, err := d.calls.call(ctx, c.key, "open", d.traffic.requestID(), openMessage{"Clean water " + c.key, story}, &struct{}{})
		if err == nil && i%initialOfferEvery == 0 {
			err = d.traffic.offer(ctx, c)
		}

		return err
	})
	if err != nil {
		return fmt.Errorf("open campaigns: %w", err)
	}

	d.note("opened %d campaigns in %.1f s", d.cfg.Processes, time.Since(began).Seconds())

	return nil
}

// each calls f for all campaigns, several at once, until one fails.
func (d *demonstration) each(ctx context.Context, f func(ctx context.Context, i int, c *campaign) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	var (
		wg   sync.WaitGroup
		next atomic.Int64
	)

	for range workers {
		wg.Go(func() {
			for ctx.Err() == nil {
				i := int(next.Add(1) - 1)
				if i >= len(d.traffic.campaigns) {
					return
				}

				if err := f(ctx, i, d.traffic.campaigns[i]); err != nil {
					cancel(err)
				}
			}
		})
	}

	wg.Wait()

	return context.Cause(ctx)
}

// check waits for each campaign to settle, and compares it with the acknowledged requests. It returns the number
// of campaigns that are not on the target release.
func (d *demonstration) check(ctx context.Context) (elsewhere int, err error) {
	d.step("compare %d campaigns with the acknowledged writes", d.cfg.Processes)

	var (
		mu  sync.Mutex
		all verdict
	)

	err = d.each(ctx, func(ctx context.Context, _ int, c *campaign) error {
		h, owner, err := d.settled(ctx, c)
		if err != nil {
			return err
		}

		v := c.judge(h)

		mu.Lock()
		defer mu.Unlock()

		all.add(v)

		if name, err := segue.ParseNodeName(owner); err != nil || name.Release != d.report.To {
			elsewhere++
		}

		return nil
	})
	if err != nil {
		return elsewhere, fmt.Errorf("read campaigns: %w", err)
	}

	d.report.Writes = all.writes
	d.report.Timers = all.timers
	d.report.Messages = all.messages
	d.report.Watchers, err = d.watch.judge(ctx)
	d.note("checked %d acknowledged writes, %d timers, %d messages and %d watchers against the campaigns' state",
		all.writes.Acknowledged, all.timers.Set, all.messages.Sent, d.report.Watchers.Clients)

	return elsewhere, err
}

// settled polls a campaign until it has no pending offers or grants, or until they are overdue.
func (d *demonstration) settled(ctx context.Context, c *campaign) (h *history, owner string, err error) {
	late := time.Now().Add(grantMargin)
	// Wait longer, because a grant that was sent to a killed node is retried only after that call has timed out.
	if d.cfg.PowerLosses > 0 {
		late = time.Now().Add(outageTimeout)
	}

	c.mu.Lock()
	if c.offered.After(late) {
		late = c.offered
	}
	c.mu.Unlock()

	for {
		h = &history{}

		owner, err = d.calls.call(ctx, c.key, "history", "", nil, h)
		if err != nil || c.isSettled(h) || time.Now().After(late) {
			return h, owner, err
		}

		if !clock.Pause(ctx, recheck) {
			return nil, "", errors.Join(context.Cause(ctx), err)
		}
	}
}
