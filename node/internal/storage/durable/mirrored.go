package durable

import (
	"context"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// If an owner and its mirror stop together, the leader compares the copies in their stores. This file describes this node's copies.

// mirroredBefore returns the shards that an earlier incarnation of this node mirrored for their present owners. It
// returns nil unless the store is embedded.
func (be *backend) mirroredBefore(t *ownership.Table) map[segue.ShardID]segue.Incarnation {
	if be.shared() {
		return nil
	}

	shards := map[segue.ShardID]segue.Incarnation{}

	for id, s := range t.All() {
		if inc := be.Cluster.MirroredBy(id, s.OwnerInc); inc != 0 {
			shards[id] = inc
		}
	}

	return shards
}

// surveyMirrored finds those of the formerly mirrored shards that are complete in this store.
func (c *committer) surveyMirrored(ctx context.Context, t *ownership.Table) error {
	c.former.mirrored = map[segue.ShardID]segue.Incarnation{}

	for id, inc := range c.mirroredBefore(t) {
		marker, _, err := c.marker(ctx, id)
		if err != nil {
			return err
		}

		// A quorum recovery may have dropped the entry that ended the mirror.
		unbroken := uint64(t.At(id).Epoch) > t.Base.Index

		if marker == handoff.MarkerComplete && unbroken && slices.Contains(c.former.incarnations, inc) {
			c.former.mirrored[id] = inc
		}
	}

	return nil
}

// mirrors reports whether the store has a mirror's copy of every write that an incarnation of a shard's owner acknowledged.
func (be *backend) mirrors(shard segue.ShardID, owner segue.Incarnation) bool {
	inc := be.former.mirrored[shard]

	return inc != 0 && inc == be.Cluster.MirroredBy(shard, owner)
}

// assess finds the standing of each copy that an embedded store can offer.
func (c *committer) assess(ctx context.Context, t *ownership.Table) error {
	c.former.standings = map[segue.ShardID]coverage.Standing{}

	writers := maps.Clone(c.former.mirrored)
	maps.Copy(writers, c.former.shards)

	for id, inc := range writers {
		if c.shared() || t.Isolated(id) != nil {
			continue
		}

		position, err := c.lastWrite(ctx, id)
		if err != nil {
			return err
		}

		_, unsynced, err := c.lookup(ctx, id, unsyncedKey)
		if err != nil {
			return err
		}

		intact, err := c.intact(ctx, inc, recordedPosition(t, inc))
		if err != nil {
			return err
		}

		if _, holed, err := c.marker(ctx, id); err != nil {
			return err
		} else if holed { // any other copy is better
			intact, position = false, coverage.Position{}
		}

		doubtful := unsynced || !intact || c.Policy.HasVolatile()
		c.former.standings[id] = coverage.Standing{Position: position, Doubtful: doubtful, Lacking: !intact}
	}

	return nil
}

// Standings describes the copies in an embedded store that this node can resume, as their owner or their former mirror.
func (w *Writer) Standings() map[segue.ShardID]coverage.Standing {
	standings := map[segue.ShardID]coverage.Standing{}
	if !w.verified() {
		return standings
	}

	w.Cluster.Table(func(t *ownership.Table) {
		for id, standing := range w.former.standings {
			if owner := t.At(id).OwnerInc; w.former.shards[id] == owner || w.mirrors(id, owner) {
				standings[id] = standing
			}
		}
	})

	return standings
}
