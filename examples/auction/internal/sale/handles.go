package sale

import (
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// Handles are the messages and the stream of a lot. They are generic because each release has its own state type S.
type Handles[S any] struct {
	Open    node.Handle[S, Open, struct{}]
	Bid     node.Handle[S, Offer, Bid]
	Close   node.Handle[S, Close, struct{}]
	Summary node.QueryHandle[S, Summarize, Summary]
	Bids    node.Stream[S, Bid]
}

// Declare returns the handles of a release.
func Declare[S any](state *schema.Kind[S]) Handles[S] {
	return Handles[S]{
		Open:    node.Declare[Open, struct{}](state, "open", node.Internal()),
		Bid:     node.Declare[Offer, Bid](state, "bid", node.MustExist()),
		Close:   node.Declare[Close, struct{}](state, "close", node.Internal()),
		Summary: node.DeclareQuery[Summarize, Summary](state, "summary"),
		Bids:    node.DeclareStream[Bid](state, "bids"),
	}
}
