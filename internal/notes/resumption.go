package notes

import (
	"math/big"
	"slices"

	"github.com/segue-cluster/segue"
)

// maxResumedPositions keeps a [Resumption] within the size of a note.
const maxResumedPositions = 100

// A Resumption lists the shards that a node resumed from its store while their other copy was away.
type Resumption struct {
	// Shards has one bit for each shard, in the order of [big.Int.Bytes].
	Shards []byte `json:"shards"`
	// From has the epoch and the writes of the position from which a shard resumed. A shard without an entry counts
	// as resumed from before any write.
	From map[segue.ShardID][2]uint64 `json:"from"`
}

// Add lists a shard, with the position from which it resumes.
func (r *Resumption) Add(id segue.ShardID, epoch segue.Epoch, writes uint64) {
	if r.From == nil {
		r.From = map[segue.ShardID][2]uint64{}
	}

	r.Shards = new(big.Int).SetBit(r.bits(), int(id), 1).Bytes()

	if len(r.From) < maxResumedPositions {
		r.From[id] = [2]uint64{uint64(epoch), writes}
	}
}

// Lacks reports whether a shard may have resumed without writes that an earlier copy at the given position has.
func (r *Resumption) Lacks(id segue.ShardID, epoch segue.Epoch, writes uint64) bool {
	from := r.From[id]

	return r.bits().Bit(int(id)) == 1 && slices.Compare(from[:], []uint64{uint64(epoch), writes}) < 0
}

func (r *Resumption) bits() *big.Int { return new(big.Int).SetBytes(r.Shards) }
