package fsm

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// maxOwners limits the former owners in a [Lineage].
const maxOwners = 8

// Lineage describes a shard's former owners. It is derived from the log, and no command depends on it.
type Lineage struct {
	// Shared is set if the previous owner used the shared store.
	Shared bool `msgpack:"s,omitempty"`
	// Generation and Epoch form the fencing token of the last owner that did not write the shard to the shared
	// store. That store's records of the shard are outdated, unless a node has since used a higher token there.
	Generation uint64      `msgpack:"g,omitempty"`
	Epoch      segue.Epoch `msgpack:"e,omitempty"`
	// Home is set for a quarantined process if, at the time of its quarantine, the owner of its home shard used
	// the shared store.
	Home *HomeOwner `msgpack:"h,omitempty"`
	// Owners lists the latest former owners, newest first.
	Owners []segue.Incarnation `msgpack:"o,omitempty"`
	// Holders lists the incarnations that ended while they had a quarantined process, newest first. When the
	// quarantine ends, the list passes to the home shard, and Heir is the owner of that shard at the time.
	Holders []segue.Incarnation `msgpack:"q,omitempty"`
	Heir    segue.Incarnation   `msgpack:"i,omitempty"`
}

// A HomeOwner is the node that owned a process's shard when the process was quarantined. Until the node applies
// the Quarantine entry, it writes the process under that shard's token.
type HomeOwner struct {
	Node       segue.NodeID      `msgpack:"n"`
	Inc        segue.Incarnation `msgpack:"i"`
	Generation uint64            `msgpack:"g"`
	Epoch      segue.Epoch       `msgpack:"e"`
}

// Lineage returns the lineage of a shard. Call it within [Machine.View].
func (m *Machine) Lineage(shard segue.ShardID) Lineage { return m.lineage[shard] }

// recordLineage follows the changes of owner in an applied entry. The lock is held.
func (m *Machine) recordLineage(cmd ownership.Command, r *ownership.Result) {
	for i := range r.Changes {
		switch c := &r.Changes[i]; {
		case cmd.Type() == ownership.TypeQuarantine && m.table.Isolated(c.Shard) != nil:
			m.lineage[c.Shard] = m.quarantinedFrom(&m.table.Shards[m.table.Isolated(c.Shard).Home])
		case c.Before.OwnerInc != c.After.OwnerInc && !c.Before.Owner.IsZero():
			m.lineage[c.Shard] = m.succeeded(c)
		}

		m.recordHolders(cmd, &r.Changes[i])
	}
}

// recordHolders keeps track of the nodes whose stored writes of a quarantined process may not have been checked.
func (m *Machine) recordHolders(cmd ownership.Command, c *ownership.Change) {
	slot := int(c.Shard) - len(m.table.Shards)

	l := m.lineage[c.Shard]
	if slot < 0 || !l.Shared {
		return
	}

	switch {
	case c.Before.OwnerInc == c.After.OwnerInc:
	case cmd.Type() == ownership.TypeCommit: // the source had loaded the process
		l.Holders = nil
	default:
		l.Holders = latest([]segue.Incarnation{c.Before.OwnerInc}, l.Holders)
	}

	if q := &m.table.Quarantined[slot]; q.Process == "" && len(l.Holders) > 0 {
		home := m.lineage[q.Home]
		home.Holders, home.Heir = latest(l.Holders, home.Holders), q.Shard.OwnerInc
		m.lineage[q.Home], l.Holders = home, nil
	}

	m.lineage[c.Shard] = l
}

// latest joins two lists, up to maxOwners.
func latest(newer, older []segue.Incarnation) []segue.Incarnation {
	all := slices.Concat(newer, older)

	return all[:min(len(all), maxOwners)]
}

// quarantinedFrom returns the lineage of a process that has just left its home shard.
func (m *Machine) quarantinedFrom(home *ownership.Shard) Lineage {
	if m.OwnerStorage(home) != ownership.StorageShared {
		return Lineage{}
	}

	return Lineage{Home: &HomeOwner{Node: home.Owner, Inc: home.OwnerInc, Generation: m.table.Generation, Epoch: home.Epoch}}
}

// succeeded returns the lineage of a shard after a change of owner.
func (m *Machine) succeeded(c *ownership.Change) Lineage {
	before, next := &c.Before, m.lineage[c.Shard]
	storage := m.OwnerStorage(before)
	next.Shared = storage == ownership.StorageShared
	next.Owners = latest([]segue.Incarnation{before.OwnerInc}, next.Owners)

	_, recorded := m.former[before.OwnerInc]
	known := recorded || m.table.Members[before.Owner].Inc == before.OwnerInc

	// An owner with an embedded store does not write to the shared store, but its mirror or handoff target may
	// write its own copy there. If that node is the new owner, its records must not count as outdated: the token
	// stays unchanged for a mirror, and is set just below the session's epoch for a target.
	local := storage == ownership.StorageLocal

	switch {
	case next.Shared, !known, local && before.Mirror.Inc == c.After.OwnerInc:
		return next
	case local && before.Session.ToInc == c.After.OwnerInc:
		next.Epoch = before.Epoch - 1
	default:
		next.Epoch = before.Epoch
	}

	next.Generation = m.table.Generation
	if uint64(before.Epoch) <= m.table.Base.Index {
		// The epoch predates the last recovery from quorum loss, which may have dropped a later owner from the
		// log. Use the previous generation, so that such an owner's records do not count as outdated.
		next.Generation--
	}

	return next
}
