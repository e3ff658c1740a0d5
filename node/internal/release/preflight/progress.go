package preflight

import (
	"context"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// UnmeasuredResponse is the answer to [OpUnmeasured]. It is part of the wire format.
type UnmeasuredResponse struct {
	Processes int `msgpack:"n"`
}

// OpUnmeasured is answered by [Checker.ServeUnmeasured].
const OpUnmeasured = peer.Op[struct{}, UnmeasuredResponse](peer.MethodUnmeasured)

// ServeUnmeasured reports the progress of [Checker.ServeMeasure].
func (pf *Checker) ServeUnmeasured(context.Context, *struct{}) (*UnmeasuredResponse, error) {
	return &UnmeasuredResponse{Processes: int(pf.unmeasured.Load())}, nil
}

// measureProgress describes the size scans of the owners.
func (pf *Checker) measureProgress(ctx context.Context, owners []ownership.Member) string {
	const text = "measuring process sizes"

	answers, err := peer.All(ctx, owners, func(ctx context.Context, _ int, m ownership.Member) (*UnmeasuredResponse, error) {
		return OpUnmeasured.Ask(ctx, pf.Peers, m.Node, &struct{}{})
	})
	if err != nil {
		return text
	}

	left := 0
	for _, a := range answers {
		left += a.Processes
	}

	if left == 0 { // the scans are done, and the largest processes are being rehearsed
		return text
	}

	return text + ", " + phrase.Plural(left, "process", "processes") + " left"
}
