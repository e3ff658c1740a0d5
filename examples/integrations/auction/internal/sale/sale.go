// Package sale holds the auction rules and messages that both releases share.
package sale

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/shopspring/decimal"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

const (
	maxName   = 40 // characters
	maxDigits = 9  // on either side of the decimal point
)

// Reasons to reject a bid.
var (
	ErrName   = fmt.Errorf("invalid bid: give a name of 1 to %d characters", maxName)
	ErrAmount = errors.New("invalid bid: give an amount in whole cents, below one billion")
	ErrClosed = errors.New("bidding is closed")
)

// A TooLowError rejects a bid below the minimum. It is a type because a page gets no text that is wrapped around a sentinel.
type TooLowError struct {
	Minimum string `json:"minimum"`
}

// Error names the minimum.
func (e TooLowError) Error() string { return "bid too low: the minimum is $" + e.Minimum }

// Errors declares the errors above to Segue, so that they keep their identity across nodes and releases.
func Errors() node.KindOption {
	return node.Errors(
		segue.DeclareError("invalid_name", http.StatusBadRequest, ErrName),
		segue.DeclareError("invalid_bid", http.StatusBadRequest, ErrAmount),
		segue.DeclareErrorType[TooLowError]("bid_too_low", http.StatusConflict),
		segue.DeclareError("bidding_closed", http.StatusConflict, ErrClosed),
	)
}

// A Sale is the bidding on one lot.
type Sale struct {
	Title   string
	Opening decimal.Decimal
	Closes  time.Time // in the saleroom's time zone
	Closed  bool
	Leading Bid // the highest bid; zero until there is one
}

// A Bid is an accepted offer. Bids are numbered from 1.
type Bid struct {
	Number  int             `json:"number"`
	Bidder  string          `json:"bidder"`
	Amount  decimal.Decimal `json:"amount"`
	At      time.Time       `json:"at"`
	Account string          `json:"-"`
	Outbid  string          `json:"-"` // the account of the previous bid
}

// A Notice tells one account that it was outbid.
type Notice struct {
	To     string          `json:"-"`
	Amount decimal.Decimal `json:"amount"`
}

// Open starts the sale, unless it has already started.
type Open struct {
	Title   string
	Opening decimal.Decimal
	Closes  time.Time
}

// Offer places a [Bid].
type Offer struct {
	Bidder  string          `json:"bidder"`
	Amount  decimal.Decimal `json:"amount"`
	Account string          `json:"-"` // set by the site
}

// Close is the timer message that ends the sale.
type Close struct{}

// Summarize queries the [Summary].
type Summarize struct{}

// A Summary describes a sale. It has nothing specific to one client, so a node runs one query for all clients that
// watch the lot.
type Summary struct {
	Title   string          `json:"title"`
	Minimum decimal.Decimal `json:"minimum"` // of the next bid
	Closes  time.Time       `json:"closes"`
	Closed  bool            `json:"closed"`
	Price   decimal.Decimal `json:"price"` // of the leading bid
	Bids    int             `json:"bids"`
	Viewers int             `json:"viewers"`
	Release string          `json:"release"`          // of the node that runs the lot
	Server  string          `json:"server,omitempty"` // release of the node that holds the socket
	Zone    string          `json:"zone,omitempty"`   // of Closes; JSON times carry only an offset
}

// Validate checks what does not depend on the state of the sale.
func (o Offer) Validate() error {
	if strings.TrimSpace(o.Bidder) == "" || utf8.RuneCountInString(o.Bidder) > maxName {
		return ErrName
	}

	// Check the exponent first: comparing or rounding a number such as 1e9999 would expand all its digits.
	if exp := o.Amount.Exponent(); exp < -maxDigits || exp > maxDigits ||
		!o.Amount.LessThan(decimal.New(1, maxDigits)) || !o.Amount.Equal(o.Amount.Round(2)) {
		return ErrAmount
	}

	return nil
}

// Open starts the sale. It reports false if the sale has already started.
func (s *Sale) Open(m Open) bool {
	if !s.Closes.IsZero() {
		return false
	}

	s.Title = m.Title
	s.Opening = m.Opening
	s.Closes = m.Closes

	return true
}

// Place accepts an offer that beats the leading bid by at least increment.
func (s *Sale) Place(now time.Time, o Offer, increment decimal.Decimal) (Bid, error) {
	if err := o.Validate(); err != nil {
		return Bid{}, err
	}

	if s.Closed || !now.Before(s.Closes) {
		return Bid{}, ErrClosed
	}

	if minimum := s.minimum(increment); o.Amount.LessThan(minimum) {
		return Bid{}, TooLowError{Minimum: minimum.StringFixed(2)}
	}

	s.Leading = Bid{
		Number: s.Leading.Number + 1, Bidder: o.Bidder, Amount: o.Amount, At: now.In(s.Closes.Location()),
		Account: o.Account, Outbid: s.Leading.Account,
	}

	return s.Leading, nil
}

// Summary describes the sale.
func (s *Sale) Summary(release string, increment decimal.Decimal, viewers int) Summary {
	return Summary{
		Title: s.Title, Minimum: s.minimum(increment), Closes: s.Closes, Closed: s.Closed,
		Price: s.Leading.Amount, Bids: s.Leading.Number, Viewers: viewers, Release: release,
	}
}

func (s *Sale) minimum(increment decimal.Decimal) decimal.Decimal {
	if s.Leading.Number == 0 {
		return s.Opening
	}

	return s.Leading.Amount.Add(increment)
}
