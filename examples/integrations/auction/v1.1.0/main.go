// Program v1.1.0 is release 1.1.0 of a live auction. Each lot has a minimum increment.
package main

import (
	"time"

	"github.com/shopspring/decimal"

	"github.com/segue-cluster/segue/examples/integrations/auction/internal/sale"
	"github.com/segue-cluster/segue/examples/integrations/auction/internal/site"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const release = "1.1.0"

// lot is the state of a process.
type lot struct {
	Sale      sale.Sale
	Bids      node.EventLog[sale.Bid]
	Notices   node.EventLog[sale.Notice]
	Viewers   node.Members
	Increment decimal.Decimal
}

var (
	increment = decimal.RequireFromString("2.50")
	state     = schema.MustDefine[lot]("lot", 2,
		schema.Lens(1, "Lots get a minimum increment.", schema.Add("Increment", increment)))
	handles = sale.Declare(state)
)

func main() { site.Main(release, lotKind(), handles) }

func lotKind() node.Kind {
	return node.NewKind(state, sale.Errors(),
		node.Init(func(string) lot { return lot{Increment: increment} }),
		handles.Bids.In(func(l *lot) *node.EventLog[sale.Bid] { return &l.Bids }, node.Retention{Count: 1000}),
		handles.Notices.In(func(l *lot) *node.EventLog[sale.Notice] { return &l.Notices }, node.Retention{Age: time.Minute}),
		node.Presence(func(l *lot) *node.Members { return &l.Viewers }, time.Minute, nil),
		handles.Open.On(func(t *node.Turn, l *lot, m sale.Open) (struct{}, error) {
			if !l.Sale.Open(m) {
				return struct{}{}, nil
			}

			return struct{}{}, handles.Close.After(t, l, "close", m.Closes.Sub(t.Now()), sale.Close{}) // the timer moves with the process
		}),
		handles.Bid.On(func(t *node.Turn, l *lot, m sale.Offer) (sale.Bid, error) {
			bid, err := l.Sale.Place(t.Now(), m, l.Increment)
			if err != nil {
				return bid, err
			}

			return bid, handles.Announce(t, l, bid)
		}),
		handles.Close.On(func(_ *node.Turn, l *lot, _ sale.Close) (struct{}, error) {
			l.Sale.Closed = true

			return struct{}{}, nil
		}),
		handles.Summary.On(func(_ *node.Turn, l *lot, _ sale.Summarize) (sale.Summary, error) {
			return l.Sale.Summary(release, l.Increment, l.Viewers.Len()), nil
		}),
	)
}
