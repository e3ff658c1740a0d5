package durable

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// Origin returns what a cluster found in its store when it formed, or nil if it formed without one.
func Origin(t *ownership.Table) *admin.StoreOrigin {
	n := notes.StoreOrigin.Read(t)
	if !n.Found {
		return nil
	}

	return &n.Value
}

// followPlacement does the part of the store's verification that depends on the cluster's first owners. It runs before
// each commit, until it has succeeded with all shards placed.
func (c *committer) followPlacement(ctx context.Context) (err error) {
	if c.placed {
		return nil
	}

	t := c.table()

	if c.shared() {
		err = c.checkUnread(ctx, t)
	} else if len(c.servedWithoutStore(t)) > 0 { // until then, the cluster may yet begin on a shared store
		err = c.recordOrigin(ctx, t)
	}

	c.placed = err == nil && !slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Owner.IsZero() })

	return err
}

// recordOrigin logs and records whether a new cluster starts empty. That is legitimate, but it is
// also the result of a wrong connection string or a missing volume.
func (be *backend) recordOrigin(ctx context.Context, t *ownership.Table) error {
	if Origin(t) != nil {
		return nil
	}

	for id := range t.All() {
		if !be.Cluster.Lineage(id).Unused {
			return nil
		}
	}

	held, err := be.holdsProcesses(ctx, uint32(len(t.Shards)))
	if err != nil {
		return err
	}

	if err := notes.StoreOrigin.Set(ctx, be.Cluster, admin.StoreOrigin{Empty: !held, Formed: time.Now()}); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}

	if held {
		be.Log.InfoContext(ctx, "a new cluster resumes the processes in the store", "store", be.location())
	} else {
		be.Log.WarnContext(ctx, "a new cluster starts on an empty store", "store", be.location())
	}

	return nil
}
