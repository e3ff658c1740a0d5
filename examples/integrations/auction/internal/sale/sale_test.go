package sale_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/shopspring/decimal"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
)

func TestPlace(t *testing.T) {
	now, money := time.Now(), decimal.RequireFromString
	s := sale.Sale{Opening: money("0.10"), Closes: now.Add(time.Hour)}

	for _, c := range []struct {
		bidder, amount string
		after          time.Duration
		want           error
	}{
		{"a", "0.09", 0, sale.TooLowError{Minimum: "0.10"}},
		{"a", "0.10", 0, nil},
		{"b", "0.29", 0, sale.TooLowError{Minimum: "0.30"}},
		{"b", "0.30", 0, nil}, // too low in floating point
		{"a", "-5", 0, sale.TooLowError{Minimum: "0.50"}},
		{"a", "5.001", 0, sale.ErrAmount},
		{"a", "1000000000", 0, sale.ErrAmount},
		{"a", "1e9999", 0, sale.ErrAmount},
		{"a", "1e-9999", 0, sale.ErrAmount},
		{" ", "5", 0, sale.ErrName},
		{strings.Repeat("é", 41), "5", 0, sale.ErrName},
		{strings.Repeat("é", 40), "5.000", 0, nil},
		{"a", "9", time.Hour, sale.ErrClosed},
	} {
		if _, err := s.Place(now.Add(c.after), sale.Offer{Bidder: c.bidder, Amount: money(c.amount)}, money("0.20")); !errors.Is(err, c.want) {
			t.Errorf("Place(%q, %s) = %v, want %v", c.bidder, c.amount, err, c.want)
		}
	}

	if s.Leading.Number != 3 {
		t.Errorf("the leading bid is %+v, want the third", s.Leading)
	}
}
