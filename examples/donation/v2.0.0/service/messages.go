package service

import (
	"github.com/segue-cluster/segue/examples/donation/ledger"
)

// open creates a campaign or updates its texts. The currency can be changed until the first
// donation; donations may use other currencies.
type open struct {
	Title    string `json:"title"`
	Story    string `json:"story"`
	Currency string `json:"currency"` // optional
}

// donate adds a donation. The client numbers IDs consecutively, from 1 for each campaign.
type donate struct {
	ID       uint64 `json:"id"`
	Donor    string `json:"donor"`
	Cents    int64  `json:"cents"`
	Currency string `json:"currency"` // default: the campaign's
}

type receipt struct {
	ID       uint64 `json:"id"`
	Total    int64  `json:"total"` // the campaign's total in the donation's currency, in cents
	Currency string `json:"currency"`
}

// grant transfers money to another campaign, as a donation.
type grant struct {
	ID    uint64 `json:"id"` // of the resulting donation
	To    string `json:"to"` // key of the other campaign
	Cents int64  `json:"cents"`
}

// makeOffer adds an [offer] that expires automatically.
type makeOffer struct {
	ID      uint64 `json:"id"` // consecutive, like donation IDs
	Sponsor string `json:"sponsor"`
	Cents   int64  `json:"cents"`
	Millis  int64  `json:"millis"` // time until it expires
}

// expire is the timer message that ends an offer.
type expire struct {
	Offer uint64 `json:"offer"`
}

type total struct {
	Cents     int64            `json:"cents"`     // in the campaign's currency
	Donations uint64           `json:"donations"` // count
	Currency  string           `json:"currency"`
	Totals    map[string]int64 `json:"totals"` // cents by currency
}

// history lets a client verify that no write was lost or duplicated.
type history struct {
	Cents   int64         `json:"cents"` // in the campaign's currency
	Donated ledger.Ledger `json:"donated"`
	Offers  []uint64      `json:"offers"` // IDs of the open offers
	Expired ledger.Ledger `json:"expired"`
}
