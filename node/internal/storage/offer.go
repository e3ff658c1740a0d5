package storage

import (
	"context"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// Offer returns an earlier incarnation of this node, and those of its shards that this node can resume from a
// checkpoint or from its store. The leader accepts one incarnation at a time, so if the checkpoint and the store
// are from different ones, Offer returns the older.
func (s *Subsystem) Offer(ctx context.Context) (segue.Incarnation, []segue.ShardID) {
	inc, shards := s.Restorer.Offer(ctx)
	if s.Writer == nil {
		return inc, shards
	}

	switch storedInc, stored := s.Writer.Offer(ctx); {
	case storedInc == inc:
		return inc, slices.Compact(slices.Sorted(slices.Values(slices.Concat(shards, stored))))
	case storedInc != 0 && (inc == 0 || storedInc < inc):
		return storedInc, stored
	}

	return inc, shards
}

// Standings describes the copies that this node can resume: those on its disk, and those of mirrors that have fallen behind.
func (s *Subsystem) Standings() map[segue.ShardID]coverage.Standing {
	d := s.Retainer.Lifecycle.Driver()
	if d == nil {
		return s.storedStandings()
	}

	all := d.Behind()
	maps.Copy(all, s.storedStandings())

	return all
}

// storedStandings describes the copies on this node's disk. A checkpoint leaves out passive processes, so beside an
// embedded store it counts only for the shards that are complete there, and not damaged.
func (s *Subsystem) storedStandings() map[segue.ShardID]coverage.Standing {
	saved := s.Restorer.Standings()

	w := s.Writer
	if w == nil || w.Policy.Storage != ownership.StorageLocal {
		return saved
	}

	stored := w.Standings()
	for id, own := range stored {
		standing, checkpointed := saved[id]
		if own.Lacking { // the passive processes may lack writes, so a final copy on another node is better
			standing = coverage.Standing{Position: standing.Position, Doubtful: true, Lacking: true}
		}

		if checkpointed && (!own.Lacking || own.Position.Known()) {
			stored[id] = standing
		}
	}

	return stored
}
