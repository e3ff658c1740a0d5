package durable

import (
	"context"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
)

// When an owner and its mirror fail together, the mirror's disk can replace the owner's.

// mirroredBefore returns the shards that an earlier incarnation of this node mirrored for their present owners. It
// returns nil unless the store is embedded and all kinds are stored synchronously, since otherwise this node's
// disk may lack acknowledged writes that the owner has.
func (w *Writer) mirroredBefore(t *ownership.Table) map[segue.ShardID]segue.Incarnation {
	if w.shared() ||
		slices.ContainsFunc(slices.Collect(maps.Values(w.Policy.Kinds)), func(d handoff.Durability) bool { return d != handoff.Sync }) {
		return nil
	}

	shards := map[segue.ShardID]segue.Incarnation{}

	for id, s := range t.All() {
		if inc := w.Cluster.MirroredBy(id, s.OwnerInc); inc != 0 {
			shards[id] = inc
		}
	}

	return shards
}

// surveyMirrored finds those of the formerly mirrored shards that are complete in this store.
func (w *Writer) surveyMirrored(ctx context.Context, t *ownership.Table) error {
	w.former.mirrored = map[segue.ShardID]segue.Incarnation{}

	for id, inc := range w.mirroredBefore(t) {
		marker, _, err := w.marker(ctx, id)
		if err != nil {
			return err
		}

		// A quorum recovery may have dropped the entry that ended the mirror.
		unbroken := uint64(t.At(id).Epoch) > t.Base.Index

		if marker == handoff.MarkerComplete && unbroken && slices.Contains(w.former.incarnations, inc) {
			w.former.mirrored[id] = inc
		}
	}

	return nil
}

// mirrors reports whether the store has all that an incarnation of a shard's owner acknowledged.
func (w *Writer) mirrors(shard segue.ShardID, owner segue.Incarnation) bool {
	inc := w.former.mirrored[shard]

	return inc != 0 && inc == w.Cluster.MirroredBy(shard, owner)
}
