package main

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/shopspring/decimal"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestSaleClosesAfterItsNodeStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, c := t.Context(), seguetest.New(t)
		cfg := node.Config{Release: release, Kinds: []node.Kind{lotKind()}}

		first := c.Start(cfg)
		if _, err := node.Call[struct{}](ctx, first.Node, "lot/1", sale.Open{Closes: time.Now().Add(time.Minute)}); err != nil {
			t.Fatal(err)
		}

		second := c.Start(cfg)
		if err := c.Stop(first); err != nil {
			t.Fatal(err)
		}

		if _, err := node.Call[sale.Bid](ctx, second.Node, "lot/1", sale.Offer{Bidder: "a", Amount: decimal.NewFromInt(10)}); err != nil {
			t.Fatal(err)
		}

		c.Advance(time.Minute)

		if got, err := node.Call[sale.Summary](ctx, second.Node, "lot/1", sale.Summarize{}); err != nil || !got.Closed || got.Minimum.String() != "12.5" {
			t.Errorf("summary = %+v, %v, want a closed sale with a minimum of 12.5", got, err)
		}

		_, err := node.Call[sale.Bid](ctx, second.Node, "lot/1", sale.Offer{Bidder: "b", Amount: decimal.NewFromInt(20)})
		if !errors.Is(err, sale.ErrClosed) {
			t.Errorf("late bid: %v, want %v", err, sale.ErrClosed)
		}
	})
}
