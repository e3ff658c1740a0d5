package ownership

import "github.com/segue-cluster/segue"

// A Base is the log position from which a generation was recovered after quorum loss. It is
// zero for the first generation.
type Base struct {
	Term  uint64 `msgpack:"t"`
	Index uint64 `msgpack:"i"`
}

// Refound recovers from quorum loss by starting the next generation at a Raft index, so that new fencing tokens
// exceed all earlier ones. The lost nodes are fenced, and all others keep their shards. It is not a command,
// because a cluster without a quorum cannot append one.
func (t *Table) Refound(index uint64, base Base, lost []segue.NodeID) {
	for _, id := range lost {
		for _, cmd := range t.Abandon(id, "lost for good") {
			t.Apply(index, cmd)
		}
	}

	t.Index, t.Base = index, base
	t.Generation++
}
