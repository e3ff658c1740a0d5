package fsm

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
)

// A Route identifies a shard's owner.
type Route struct {
	Owner segue.NodeID
	Inc   segue.Incarnation
	Epoch segue.Epoch
	// Away is set if the owner is suspended or fenced, and so cannot serve.
	Away bool
}

// updateRoutes publishes the routes of the given shards and quarantined processes. The lock is held.
func (m *Machine) updateRoutes(states []ShardState) {
	routes, isolated := m.routes.Load(), false // routes is nil before the cluster forms, but states is then empty

	for i := range states {
		if s := &states[i]; int(s.ID) < len(*routes) {
			(*routes)[s.ID].Store(m.routeOf(&s.Shard))
		} else {
			isolated = true
		}
	}

	if !isolated {
		return
	}

	to := map[segue.Address]Route{}

	for id, row := range m.table.All() {
		if s := shardstate.Of(m.table, id); s.Process != (segue.Address{}) {
			to[s.Process] = *m.routeOf(row)
		}
	}

	m.quarantined.Store(&to)
	if len(to) == 0 {
		m.quarantined.Store(nil)
	}
}

func (m *Machine) routeOf(s *ownership.Shard) *Route {
	return &Route{Owner: s.Owner, Inc: s.OwnerInc, Epoch: s.Epoch, Away: !m.table.Serves(s.Owner, s.OwnerInc)}
}

// Route returns the owner of a process, without locking.
func (m *Machine) Route(shard segue.ShardID, addr segue.Address) (r Route, quarantined bool) {
	if isolated := m.quarantined.Load(); isolated != nil {
		r, quarantined = (*isolated)[addr]
		if quarantined {
			return r, true
		}
	}

	if routes := m.routes.Load(); routes != nil {
		r = *(*routes)[shard].Load()
	}

	return r, false
}

// Shards returns the number of shards, 0 before the cluster is formed.
func (m *Machine) Shards() uint32 {
	if routes := m.routes.Load(); routes != nil {
		return uint32(len(*routes))
	}

	return 0
}
