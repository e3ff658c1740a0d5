package workload

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	cents           = 7 // the amount of each donation
	defaultCurrency = "USD"
)

// ErrMismatch is returned when a campaign's state differs from the acknowledged writes.
var ErrMismatch = errors.New("state does not match the acknowledged writes")

// A Campaign is one process of the donation example, with the count of its acknowledged writes. Set the exported
// fields before [Workload.Open].
type Campaign struct {
	Key        string        // Required.
	Currency   string        // Default: USD, the only currency in release 1.0.0 of the example.
	StoryBytes int           // pads the state
	Offer      time.Duration // if set, Open adds a sponsor's offer, whose timer must fire exactly once after this time

	acknowledged atomic.Uint64 // the number of the last acknowledged donation

	mu         sync.Mutex     // held during a donation; guards the field below
	rejections map[uint64]int // how often each donation was rejected
}

// Campaigns returns n campaigns with distinct keys.
func Campaigns(n int) []*Campaign {
	campaigns := make([]*Campaign, n)
	for i := range campaigns {
		campaigns[i] = &Campaign{Key: fmt.Sprint("c", i)}
	}

	return campaigns
}

// Acknowledged returns the number of acknowledged donations.
func (c *Campaign) Acknowledged() uint64 { return c.acknowledged.Load() }

// Rewind forgets all but the first n donations, as the restore of a backup does.
func (c *Campaign) Rewind(n uint64) { c.acknowledged.Store(n) }

// Open creates the campaigns, each with one donation, and adds them to the workload.
func (w *Workload) Open(ctx context.Context, campaigns []*Campaign) error {
	w.mu.Lock()
	w.campaigns = append(w.campaigns, campaigns...)
	w.mu.Unlock()

	return forEach(ctx, campaigns, w.open)
}

func (w *Workload) open(ctx context.Context, c *Campaign) error {
	fields := fmt.Sprintf(`"title":"t","story":%q`, strings.Repeat("x", c.StoryBytes))
	if c.Currency != "" {
		fields += fmt.Sprintf(`,"currency":%q`, c.Currency)
	}

	requests := []request{{key: c.Key, message: "open", id: "open", body: "{" + fields + "}"}}

	if c.Offer > 0 {
		body := fmt.Sprintf(`{"id":1,"sponsor":"s","cents":100,"millis":%d}`, c.Offer.Milliseconds())
		requests = append(requests, request{key: c.Key, message: "offer", id: "offer", body: body})
	}

	for _, r := range requests {
		if _, err := call[struct{}](ctx, w, r); err != nil {
			return err
		}
	}

	return w.Donate(ctx, c)
}

// Donate makes the next donation, or retries the last one if it was not acknowledged.
func (w *Workload) Donate(ctx context.Context, c *Campaign) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := c.Acknowledged() + 1

	err := w.donate(ctx, c, n)

	switch {
	case err == nil:
		c.acknowledged.Store(n)
		w.count(func(s *Stats) { s.Acknowledged++ })
	case Rejected(err):
		if c.rejections == nil {
			c.rejections = map[uint64]int{}
		}

		c.rejections[n]++ // the error is cached under the request ID, so the next try needs a new ID

		w.count(func(s *Stats) { s.Rejected++ })
	}

	return err
}

// Repeat sends the last acknowledged donation again. It takes effect twice unless the cluster has
// kept its request ID.
func (w *Workload) Repeat(ctx context.Context, c *Campaign) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	return w.donate(ctx, c, c.Acknowledged())
}

// donate sends donation n and checks its receipt. The caller holds c.mu.
func (w *Workload) donate(ctx context.Context, c *Campaign, n uint64) error {
	type receipt struct {
		ID    uint64 `json:"id"`
		Total uint64 `json:"total"`
	}

	got, err := call[receipt](ctx, w, request{
		key: c.Key, message: "donate", id: fmt.Sprintf("%d.%d", n, c.rejections[n]),
		body: fmt.Sprintf(`{"id":%d,"donor":"d","cents":%d}`, n, cents),
	})
	if err != nil {
		return err
	}

	if want := (receipt{ID: n, Total: n * cents}); got != want {
		return fmt.Errorf("campaign %s: %w: the receipt is %+v, want %+v", c.Key, ErrMismatch, got, want)
	}

	return nil
}
