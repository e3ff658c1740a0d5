package sale

import (
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// Handles are the messages and the streams of a lot. They are generic because each release has its own state type S.
type Handles[S any] struct {
	Open    node.Handle[S, Open, struct{}]
	Bid     node.Handle[S, Offer, Bid]
	Close   node.Handle[S, Close, struct{}]
	Summary node.QueryHandle[S, Summarize, Summary]
	Bids    node.Stream[S, Bid]
	Notices node.Stream[S, Notice]
}

// Declare returns the handles of a release.
func Declare[S any](state *schema.Kind[S]) Handles[S] {
	return Handles[S]{
		Open:    node.Declare[Open, struct{}](state, "open", node.Internal()),
		Bid:     node.Declare[Offer, Bid](state, "bid", node.MustExist()),
		Close:   node.Declare[Close, struct{}](state, "close", node.Internal()),
		Summary: node.DeclareQuery[Summarize, Summary](state, "summary"),
		Bids:    node.DeclareStream[Bid](state, "bids"),
		Notices: node.DeclareStream[Notice](state, "notices", node.Internal()),
	}
}

// Announce appends a bid, and a notice if it displaces another account.
func (h Handles[S]) Announce(t *node.Turn, state *S, bid Bid) error {
	err := h.Bids.Append(t, state, bid)
	if err != nil || bid.Outbid == "" || bid.Outbid == bid.Account {
		return err
	}

	return h.Notices.Append(t, state, Notice{To: bid.Outbid, Amount: bid.Amount})
}
