package fsm

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// formerStorage is the storage of superseded incarnations that may still own shards. The table
// has only that of each node's latest start.
type formerStorage map[segue.Incarnation]ownership.Storage

// before returns the record that holds once a node's Join is applied to t. It does not modify f,
// which snapshots share.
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
			next[s.OwnerInc] = replaced.Storage()
		}
	}

	return next
}

// OwnerStorage returns where the incarnation that owns a shard stores state. Call it within
// [Machine.View]. A superseded incarnation that a snapshot of Segue 0.1.0 hides counts as volatile.
func (m *Machine) OwnerStorage(s *ownership.Shard) ownership.Storage {
	if owner := m.table.Members[s.Owner]; owner.Inc == s.OwnerInc {
		return owner.Storage()
	}

	return m.former[s.OwnerInc]
}
