package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

const (
	inFlight  = 256 // maximum number of concurrent requests of the steady traffic
	maxErrors = 5   // failures that are kept as examples
)

// An offer is a sponsor's pledge to a campaign (a process of the donation example), and a timer expires it. Each
// offer lasts a random time within these bounds, so that many timers are always pending and some fire during a
// move.
const (
	shortestOffer = time.Second / 2
	longestOffer  = 4 * time.Second
	offerMargin   = 10 * time.Second // tolerated delay of an expiry; the campaign gets no new offer until then
)

// The mix of requests. One request in readEvery is a read, and one write in offerEvery is an offer. Of the other
// writes, one in grantEvery is a grant, a donation from one campaign to another. One request in watchedEvery goes
// to a campaign whose updates a client subscribes to.
const (
	watchedEvery = 10

	readEvery  = 2
	offerEvery = 10
	grantEvery = 10
)

// traffic generates the load of a demonstration and records its outcomes.
type traffic struct {
	calls     *caller
	campaigns []*campaign
	ids       atomic.Uint64 // last request ID
	sent      atomic.Uint64
	failed    atomic.Uint64
	// maxBacklog, if set, is the delay after which an overdue request is skipped.
	maxBacklog time.Duration

	mu     sync.Mutex // guards the fields below
	times  histogram.Histogram
	errors []error // the first failures
}

func newTraffic(calls *caller, processes int) *traffic {
	t := &traffic{calls: calls, campaigns: make([]*campaign, processes)}
	for i := range t.campaigns {
		t.campaigns[i] = &campaign{key: "c" + strconv.Itoa(i)}
	}

	return t
}

// run sends requests at a steady rate until ctx is done, and returns when all
// are answered.
func (t *traffic) run(ctx context.Context, perSecond int) {
	l := gauge.Load{PerSecond: perSecond, Workers: inFlight, Request: func(_ int, due time.Time) {
		if t.maxBacklog == 0 || time.Since(due) < t.maxBacklog {
			t.request(context.WithoutCancel(ctx), due)
		}
	}}

	l.Run(ctx)
}

// request sends a random request, and measures its latency from its scheduled time.
func (t *traffic) request(ctx context.Context, at time.Time) {
	c := t.any()
	if rand.IntN(watchedEvery) == 0 {
		watched := t.watched()
		c = watched[rand.IntN(len(watched))]
	}

	var err error

	switch {
	case rand.IntN(readEvery) == 0:
		err = t.read(ctx, c)
	case rand.IntN(offerEvery) == 0:
		err = t.offer(ctx, c)
	case rand.IntN(grantEvery) == 0:
		err = t.grant(ctx, c, t.any())
	default:
		err = t.donate(ctx, c)
	}

	if took := time.Since(at); err == nil {
		t.mu.Lock()
		t.times.Add(took)
		t.mu.Unlock()
	}
}

// any returns a random campaign.
func (t *traffic) any() *campaign { return t.campaigns[rand.IntN(len(t.campaigns))] }

// watched returns the campaigns that are watched.
func (t *traffic) watched() []*campaign { return t.campaigns[:min(maxWatchers, len(t.campaigns))] }

// done counts a request that has ended with err, and returns err.
func (t *traffic) done(err error) error {
	t.sent.Add(1)

	if err == nil {
		return nil
	}

	t.failed.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()

	if len(t.errors) < maxErrors {
		t.errors = append(t.errors, err)
	}

	return err
}

// examples returns the first failures.
func (t *traffic) examples() error {
	t.mu.Lock()
	defer t.mu.Unlock()

	return errors.Join(t.errors...)
}

// requestID returns an id that no other request has.
func (t *traffic) requestID() string { return "demo-" + strconv.FormatUint(t.ids.Add(1), 10) }

type openMessage struct {
	Title string `json:"title"`
	Story string `json:"story"`
}

type donateMessage struct {
	ID    uint64 `json:"id"`
	Donor string `json:"donor"`
	Cents int64  `json:"cents"`
}

type receipt struct {
	ID uint64 `json:"id"`
}

type grantMessage struct {
	ID    uint64 `json:"id"`
	To    string `json:"to"`
	Cents int64  `json:"cents"`
}

type offerMessage struct {
	ID      uint64 `json:"id"`
	Sponsor string `json:"sponsor"`
	Cents   int64  `json:"cents"`
	Millis  int64  `json:"millis"`
}

type total struct {
	Donations uint64 `json:"donations"`
}

// donate sends a donation to a campaign and checks the receipt.
func (t *traffic) donate(ctx context.Context, c *campaign) error {
	m := donateMessage{ID: c.take(&c.donations), Donor: "Ada"}
	m.Cents = cents(m.ID)

	var r receipt

	_, err := t.calls.call(ctx, c.key, "donate", t.requestID(), m, &r)
	if err == nil && r.ID != m.ID {
		err = fmt.Errorf("%s: the receipt for donation %d has ID %d", c.key, m.ID, r.ID)
	}

	c.settle(&c.donations, m.ID, err == nil)

	return t.done(err)
}

// grant has a campaign send a donation to another one.
func (t *traffic) grant(ctx context.Context, c, to *campaign) error {
	id := to.take(&to.donations)

	_, err := t.calls.call(ctx, c.key, "grant", t.requestID(), grantMessage{ID: id, To: to.key, Cents: cents(id)}, &struct{}{})
	to.settleGrant(id, err == nil)

	return t.done(err)
}

// offer makes an offer that expires soon. If the previous offer may still be open, it donates instead.
func (t *traffic) offer(ctx context.Context, c *campaign) error {
	stands := shortestOffer + rand.N(longestOffer-shortestOffer)

	now := time.Now()

	id := c.takeOffer(now, now.Add(stands+offerMargin))
	if id == 0 {
		return t.donate(ctx, c)
	}

	_, err := t.calls.call(ctx, c.key, "offer", t.requestID(),
		offerMessage{ID: id, Sponsor: "Grace", Cents: cents(id), Millis: stands.Milliseconds()}, &struct{}{})
	c.settle(&c.offers, id, err == nil)

	return t.done(err)
}

// read queries a campaign's total, which must include every donation acknowledged before the query.
func (t *traffic) read(ctx context.Context, c *campaign) error {
	least := c.acked()

	var r total

	_, err := t.calls.call(ctx, c.key, "total", "", nil, &r)
	if err == nil && r.Donations < least {
		err = fmt.Errorf("%s shows %d donations, but %d were already acknowledged", c.key, r.Donations, least)
	}

	return t.done(err)
}
