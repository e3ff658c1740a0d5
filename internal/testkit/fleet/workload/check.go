package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const pollInterval = 100 * time.Millisecond

// A Total is the reply to the query "total" of a campaign, a process of the donation example.
type Total struct {
	Cents     uint64 `json:"cents"`
	Donations uint64 `json:"donations"`
	Currency  string `json:"currency"`
}

// history is the reply to the query "history" of a campaign.
type history struct {
	Cents   uint64        `json:"cents"`
	Donated ledger.Ledger `json:"donated"`
	Offers  []uint64      `json:"offers"`
	Expired ledger.Ledger `json:"expired"`
}

// Total reads a campaign's total.
func (w *Workload) Total(ctx context.Context, c *Campaign) (Total, error) {
	total, err := call[Total](ctx, w, request{key: c.Key, message: "total", body: "{}"})
	total.Currency = cmp.Or(total.Currency, defaultCurrency) // release 1.0.0 of the example omits the currency

	return total, err
}

// Check returns an error unless the traffic has not failed and every campaign
//   - has acknowledged a donation, and accepts one more;
//   - holds each acknowledged donation exactly once, and no other;
//   - has kept its currency;
//   - has had the timer of its [Campaign].Offer, if any, fire exactly once.
//
// The traffic must be stopped.
func (w *Workload) Check(ctx context.Context) error {
	w.mu.Lock()
	campaigns, failure := slices.Clone(w.campaigns), w.failure
	w.mu.Unlock()

	if failure != nil {
		return fmt.Errorf("the traffic failed: %w", failure)
	}

	if len(campaigns) == 0 {
		return ErrNoWrites
	}

	return forEach(ctx, campaigns, w.check)
}

func (w *Workload) check(ctx context.Context, c *Campaign) error {
	if c.Acknowledged() == 0 {
		return fmt.Errorf("campaign %s: %w", c.Key, ErrNoWrites)
	}

	// If the outcome of the last donation is unknown, this retries it under the same request ID, so that the count
	// of acknowledged donations is exact afterwards.
	if err := w.awaitDonation(ctx, c); err != nil {
		return err
	}

	got, err := w.awaitExpiry(ctx, c)
	if err != nil {
		return err
	}

	total, err := w.Total(ctx, c)
	if err != nil {
		return err
	}

	n := c.Acknowledged()
	want := Total{Cents: n * cents, Donations: n, Currency: cmp.Or(c.Currency, defaultCurrency)}

	var offers uint64
	if c.Offer > 0 {
		offers = 1
	}

	if total != want || got.Cents != want.Cents || !exactlyOnce(got.Donated, n) || !exactlyOnce(got.Expired, offers) {
		return fmt.Errorf("campaign %s: %w: it has %+v and %+v, want %+v with donations 1 to %d and %d expired offers, once each",
			c.Key, ErrMismatch, total, got, want, n, offers)
	}

	return nil
}

// exactlyOnce reports whether l, a campaign's record of the IDs that it has processed, holds the numbers from 1 to
// n, once each.
func exactlyOnce(l ledger.Ledger, n uint64) bool {
	var want []ledger.Range
	if n > 0 {
		want = []ledger.Range{{First: 1, Last: n}}
	}

	return l.Again == 0 && len(l.Twice) == 0 && slices.Equal(l.Ranges, want)
}

// awaitDonation donates once. It waits for a campaign that is unavailable, such as a parked one.
func (w *Workload) awaitDonation(ctx context.Context, c *Campaign) error {
	var result error

	err := w.until(ctx, "campaign "+c.Key+" accepts a donation", func(ctx context.Context) error {
		result = w.Donate(ctx, c)
		if errors.Is(result, ErrMismatch) || Missing(result) || Rejected(result) {
			return nil
		}

		return result
	})

	return cmp.Or(err, result)
}

// awaitExpiry waits until the timer of [Campaign].Offer, if any, has fired, and returns the campaign's history.
func (w *Workload) awaitExpiry(ctx context.Context, c *Campaign) (history, error) {
	var (
		got    history
		result error
	)

	err := w.until(ctx, "the offer of campaign "+c.Key+" has expired", func(ctx context.Context) error {
		got, result = call[history](ctx, w, request{key: c.Key, message: "history", body: "{}"})
		if len(got.Offers) > 0 {
			return fmt.Errorf("offers %v are open", got.Offers)
		}

		return nil
	})

	return got, cmp.Or(err, result)
}

func (w *Workload) until(ctx context.Context, condition string, check func(context.Context) error) error {
	return fleet.Poller{Timeout: w.cfg.Timeout, Interval: pollInterval}.Until(ctx, condition, check)
}
