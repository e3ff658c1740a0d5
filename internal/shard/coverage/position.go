package coverage

import (
	"cmp"

	"github.com/segue-cluster/segue"
)

// A Position identifies the last write that a copy of a shard has. The node that makes a write numbers it, and every
// other copy takes the position over with the write. It is a disk and wire format.
//
// The zero Position is unknown, as for the copies of Segue 0.5.0 and earlier.
type Position struct {
	Epoch  segue.Epoch `json:"epoch"  msgpack:"e"` // the shard's epoch at that write
	Writes uint64      `json:"writes" msgpack:"w"` // the writes in that epoch so far
}

// Known reports whether the copy states a position.
func (p Position) Known() bool { return p != Position{} }

// Compare orders positions from old to new, with the unknown position first.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Epoch, q.Epoch), cmp.Compare(p.Writes, q.Writes))
}

// Behind reports whether both positions are known, and q has writes that p lacks.
func (p Position) Behind(q Position) bool { return p.Known() && p.Compare(q) < 0 }

// Next returns the position after a write in the given epoch.
func (p Position) Next(epoch segue.Epoch) Position {
	if epoch > p.Epoch {
		return Position{Epoch: epoch, Writes: 1}
	}

	return Position{Epoch: p.Epoch, Writes: p.Writes + 1}
}

// Latest returns the newer of two positions.
func (p Position) Latest(q Position) Position {
	if p.Compare(q) < 0 {
		return q
	}

	return p
}
