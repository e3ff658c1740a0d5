package preflight

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// A StoreResponse answers [OpStore]. It is part of the wire format.
type StoreResponse struct {
	Unusable string `msgpack:"u,omitempty"` // why the node has not been able to verify its store
}

// OpStore is answered by [Checker.ServeStore].
const OpStore = peer.Op[struct{}, StoreResponse](peer.MethodStore)

// ServeStore answers whether this node can use its store.
func (pf *Checker) ServeStore(context.Context, *struct{}) (*StoreResponse, error) {
	var p ownership.Profile
	pf.DescribeStore(&p)

	return &StoreResponse{Unusable: unusable(&p)}, nil
}

func unusable(p *ownership.Profile) string {
	if !p.Unverified {
		return ""
	}

	return p.StorageFault
}

// storeRefusals returns, for each target that cannot store the state of the owners, why not.
func (pf *Checker) storeRefusals(ctx context.Context, from, to []ownership.Member) (problems []error) {
	faults := pf.storeFaults(ctx, to)

	pf.Cluster.Table(func(t *ownership.Table) {
		for i := range to {
			var problem error
			if faults[i] != "" {
				problem = fmt.Errorf("%s cannot use its store: %s", to[i].Name, faults[i])
			}

			for k := 0; k < len(from) && problem == nil; k++ {
				problem = pf.StoreRefusal(t, &from[k], &to[i])
			}

			if problem != nil {
				problems = append(problems, problem)
			}
		}
	})

	return problems
}

// storeFaults returns why each member cannot use its store, or "". It asks the members, because their profiles take two
// lease renewals to arrive, and may still show a fault of a node that has become ready.
func (pf *Checker) storeFaults(ctx context.Context, members []ownership.Member) []string {
	profiles := pf.Cluster.Restricted()

	faults, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (string, error) {
		if a, err := OpStore.Ask(ctx, pf.Peers, m.Node, &struct{}{}); err == nil {
			return a.Unusable, nil
		}

		return unusable(new(profiles[m.Node])), nil // its last report stands
	})

	return faults
}
