package durable

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// ExtPolicy is the entry of a node's introduction that holds its [Policy]. A node without it
// stores nothing, and has not agreed to take durable state.
const ExtPolicy = "durability"

// A Policy says what a node stores, and where. It is part of the wire format.
type Policy struct {
	Storage ownership.Storage             `msgpack:"s"`
	Kinds   map[string]handoff.Durability `msgpack:"k"` // the level of each kind that the node serves
	Bound   time.Duration                 `msgpack:"b"`
	// Migrates is always set.
	//
	// Kept for 0.7.0: without it, that release refuses to exchange shards with a node that has the other type of store.
	Migrates bool `msgpack:"m,omitempty"`
	// Passive has the kinds whose passive processes the node hands over, and takes, without their state.
	Passive map[string]Schema `msgpack:"p,omitempty"`
}

// Of returns the durability level of a kind. A node with a store uses Sync for kinds that it does not define.
func (p *Policy) Of(kind string) handoff.Durability {
	if level, known := p.Kinds[kind]; known || p.Storage == ownership.StorageNone {
		return level
	}

	return handoff.Sync
}

// HasVolatile reports whether the node serves a kind whose state it does not store.
func (p *Policy) HasVolatile() bool {
	for _, level := range p.Kinds {
		if level == handoff.Volatile {
			return true
		}
	}

	return false
}

// Peers holds the policies of this node and of others.
type Peers struct {
	policies syncmap.Map // segue.NodeID -> *Policy
}

// Introduced records a peer's introduction, which is nil if the peer has left.
func (p *Peers) Introduced(id segue.NodeID, entries map[string][]byte) {
	policy := &Policy{}
	if wire.UnmarshalOpen(entries[ExtPolicy], policy, wire.ControlLimits()) != nil {
		p.policies.Delete(id)

		return
	}

	p.policies.Store(id, policy)
}

// of returns nil for a peer that has not declared a policy.
func (p *Peers) of(id segue.NodeID) *Policy {
	v, _ := p.policies.Load(id)
	policy, _ := v.(*Policy)

	return policy
}
