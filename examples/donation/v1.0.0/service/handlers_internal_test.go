package service

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const water, forest = "campaign/clean-water", "campaign/forest"

func TestService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		n := c.Start(node.Config{App: "donation", Release: "1.0.0", Kinds: []node.Kind{campaignKind()}})

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		donations(ctx, t, n.Node)
		grantArrives(ctx, t, n.Node)
		offerExpires(ctx, t, n.Node)

		if err := c.Stop(n); err != nil {
			t.Errorf("Stop() = %v, want nil", err)
		}
	})
}

func donations(ctx context.Context, t *testing.T, n *node.Node) {
	t.Helper()

	if _, err := node.Ask[total](ctx, n, water, "total", nil); !errors.Is(err, segue.ErrNotFound) {
		t.Errorf("the total of a campaign that does not exist: %v, want %v", err, segue.ErrNotFound)
	}

	if _, err := node.Call[struct{}](ctx, n, water, open{Title: "Clean water"}); err != nil {
		t.Fatal(err)
	}

	for id := range uint64(maxLatest + 1) {
		got, err := node.Call[receipt](ctx, n, water, donate{ID: id + 1, Donor: "Ada", Cents: 100})
		if want := (receipt{ID: id + 1, Total: 100 * (int64(id) + 1)}); err != nil || got != want {
			t.Fatalf("donation %d: %v, %v, want %v", id+1, got, err, want)
		}
	}

	for name, message := range map[string]any{
		"no id":               donate{Donor: "Ada", Cents: 1},
		"no donor":            donate{ID: 99, Cents: 1},
		"no money":            donate{ID: 99, Donor: "Ada"},
		"a grant of nothing":  grant{ID: 99, To: "forest"},
		"a grant to nobody":   grant{ID: 99, Cents: 1},
		"an offer of no time": makeOffer{ID: 99, Sponsor: "Grace", Cents: 1},
		"no such offer":       expire{Offer: 99},
	} {
		if _, err := node.Call[receipt](ctx, n, water, message); !errors.Is(err, segue.ErrHandler) {
			t.Errorf("%s: %v, want %v", name, err, segue.ErrHandler)
		}
	}

	got, err := node.Ask[total](ctx, n, water, "total", nil)
	if want := (total{Cents: 1300, Donations: maxLatest + 1}); err != nil || got != want {
		t.Errorf("total = %v, %v, want %v", got, err, want)
	}
}

// A grant arrives at the other campaign as exactly one donation.
func grantArrives(ctx context.Context, t *testing.T, n *node.Node) {
	t.Helper()

	for id := range uint64(2) {
		if _, err := node.Call[struct{}](ctx, n, water, grant{ID: id + 1, To: "forest", Cents: 300}); err != nil {
			t.Fatal(err)
		}
	}

	h := until(ctx, t, n, forest, func(h history) bool { return h.Donated.Len() == 2 })
	if want := (history{Cents: 600, Donated: ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 2}}}}); !cmp.Equal(h, want) {
		t.Errorf("the other campaign has %+v, want %+v", h, want)
	}
}

// An offer expires once, and a repeated expiry is recorded as a duplicate.
func offerExpires(ctx context.Context, t *testing.T, n *node.Node) {
	t.Helper()

	offer := makeOffer{ID: 1, Sponsor: "Grace", Cents: 5000, Millis: 20}
	if _, err := node.Call[struct{}](ctx, n, water, offer); err != nil {
		t.Fatal(err)
	}

	h := until(ctx, t, n, water, func(h history) bool { return len(h.Offers) == 0 })
	if want := (ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}}}); !cmp.Equal(h.Expired, want) {
		t.Errorf("expired: %v, want %v", h.Expired, want)
	}

	if _, err := node.Call[struct{}](ctx, n, water, offer); !errors.Is(err, segue.ErrHandler) {
		t.Errorf("the same offer again: %v, want %v", err, segue.ErrHandler)
	}

	if _, err := node.Call[struct{}](ctx, n, water, expire{Offer: 1}); err != nil {
		t.Fatal(err)
	}

	h = until(ctx, t, n, water, func(history) bool { return true })
	if want := (ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}}, Again: 1, Twice: []uint64{1}}); !cmp.Equal(h.Expired, want) {
		t.Errorf("expired: %v, want %v", h.Expired, want)
	}
}

// until polls the history of a campaign until the condition holds.
func until(ctx context.Context, t *testing.T, n *node.Node, process string, good func(history) bool) history {
	t.Helper()

	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()

	for {
		h, err := node.Ask[history](ctx, n, process, "history", nil)
		if err != nil && !errors.Is(err, segue.ErrNotFound) {
			t.Fatal(err)
		}

		if good(h) {
			return h
		}

		<-tick.C
	}
}
