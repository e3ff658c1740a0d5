package identity

import (
	"crypto/tls"
	"slices"
	"sync/atomic"

	"github.com/segue-cluster/segue"
)

// A Ring is an [Identity] whose keys can change while the node runs. It is safe for concurrent
// use, except that calls of [Ring.Set] must not overlap.
type Ring struct {
	node    segue.NodeID
	current atomic.Pointer[ringState]
}

type ringState struct {
	identity *Identity
	keys     []*Keys
}

// NewRing makes the identity of a node, see [Ring.Set].
func NewRing(node segue.NodeID, keys ...*Keys) (*Ring, error) {
	r := &Ring{node: node}

	return r, r.Set(keys...)
}

// Set replaces the keys, of which there must be at least one. The first signs this node's
// certificate, and peers may use any of them. Existing connections are unaffected.
func (r *Ring) Set(keys ...*Keys) error {
	i, err := keys[0].NewIdentity(r.node, keys[1:]...)
	if err != nil {
		return err
	}

	r.current.Store(&ringState{identity: i, keys: slices.Clone(keys)})

	return nil
}

// Keys returns the keys passed to Set.
func (r *Ring) Keys() []*Keys { return slices.Clone(r.current.Load().keys) }

// Server is [Identity.Server].
func (r *Ring) Server(protos ...string) *tls.Config {
	return r.current.Load().identity.Server(protos...)
}

// Client is [Identity.Client].
func (r *Ring) Client(peer segue.NodeID, proto string) *tls.Config {
	return r.current.Load().identity.Client(peer, proto)
}

// Peer is [Identity.Peer] with the current keys, so it also tells whether the peer of an older
// connection is still accepted.
func (r *Ring) Peer(s tls.ConnectionState) (segue.NodeID, error) {
	return r.current.Load().identity.Peer(s)
}
