package api

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Announce records an operator's request as a cluster event, and waits until this node has it.
func (b *Backend) Announce(ctx context.Context, operation, text string) error {
	r, err := b.Cluster.Propose(ctx, history.Operator(operation, text))
	if err == nil {
		err = b.Cluster.Until(ctx, func(t *ownership.Table) bool { return t.Index >= r.Index })
	}

	if err != nil {
		return fmt.Errorf("record %s: %w", operation, err)
	}

	return nil
}
