package durable

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/ownership"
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

// recordOrigin logs and records whether a new cluster starts empty. That is legitimate, but it is
// also the result of a wrong connection string or a missing volume.
func (w *Writer) recordOrigin(ctx context.Context, t *ownership.Table) error {
	if Origin(t) != nil {
		return nil
	}

	for id := range t.All() {
		if !w.Cluster.Lineage(id).Unused {
			return nil
		}
	}

	held, err := w.holdsProcesses(ctx, uint32(len(t.Shards)))
	if err != nil {
		return err
	}

	if err := notes.StoreOrigin.Set(ctx, w.Cluster, admin.StoreOrigin{Empty: !held, Formed: time.Now()}); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}

	if held {
		w.Log.InfoContext(ctx, "a new cluster resumes the processes in the store", "store", w.location())
	} else {
		w.Log.WarnContext(ctx, "a new cluster starts on an empty store", "store", w.location())
	}

	return nil
}
