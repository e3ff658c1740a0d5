package fsm

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// formerStorage records the storage type of incarnations that may still own shards although their node has joined
// again. The table has the storage type only of each node's latest incarnation.
type formerStorage map[segue.Incarnation]ownership.Storage

// before returns f updated for a Join that is about to be applied to t. It does not modify f, which snapshots
// share.
func (f formerStorage) before(join *ownership.Join, t *ownership.Table) formerStorage {
	replaced, known := t.Members[join.Node]
	if !known {
		return f
	}

	next := formerStorage{}

	for _, s := range t.All() {
		if storage, ok := f[s.OwnerInc]; ok {
			next[s.OwnerInc] = storage
		} else if s.OwnerInc == replaced.Inc {
			next[s.OwnerInc] = replaced.Storage
		}
	}

	return next
}

// OwnerStorage returns where the incarnation that owns a shard stores state. Call it within [Machine.View]. It
// returns StorageNone for an earlier incarnation that is missing from formerStorage, which the snapshots of Segue
// 0.1.0 lack.
func (m *Machine) OwnerStorage(s *ownership.Shard) ownership.Storage {
	if owner := m.table.Members[s.Owner]; owner.Inc == s.OwnerInc {
		return owner.Storage
	}

	return m.former[s.OwnerInc]
}
