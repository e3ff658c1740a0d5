package checkpoint

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A FormerMirror returns the incarnation of this node that was a shard's mirror when the given owner stopped serving,
// or 0. That incarnation's checkpoint has every write that the owner acknowledged.
type FormerMirror func(id segue.ShardID, owner segue.Incarnation) segue.Incarnation

// DropStaleMirrors settles the copies that [Dir.Inherit] has kept for a former mirror, if their owners have served
// again since.
func (d *Dir) DropStaleMirrors(former FormerMirror) {
	d.mu.Lock()
	defer d.mu.Unlock()

	dropped := false

	for _, f := range d.files {
		for id := range f.mirrored {
			if _, pending := f.pending[id]; pending && former(id, f.heirs[id]) != f.inc {
				f.settle(id)

				dropped = true
			}
		}
	}

	if dropped {
		d.prune()
	}
}

// Standings describes the pending shards.
func (d *Dir) Standings() map[segue.ShardID]coverage.Standing {
	pending := d.Pending()
	standings := make(map[segue.ShardID]coverage.Standing, len(pending))

	for s := range maps.Values(pending) {
		standings[s.ID] = s.Standing()
	}

	return standings
}

// Standing describes the shard for the leader.
func (s *Shard) Standing() coverage.Standing {
	whole := s.Whole()

	return coverage.Standing{Position: s.Stated().Position, Final: whole, Doubtful: !whole, Lacking: !whole}
}

// Complete reports whether the shard has as many processes as its census.
func (s *Shard) Complete() bool { return len(s.Processes) >= s.Stated().Keys.Count }

// Whole reports whether the shard is complete, every process has its record, and no loss is stated.
func (s *Shard) Whole() bool {
	c := s.Stated()
	unsaved := slices.ContainsFunc(s.Processes, func(p Process) bool { return p.Record == nil })

	return s.Complete() && !unsaved && !c.Unrostered && c.Unlisted == "" && len(c.Lost) == 0
}
