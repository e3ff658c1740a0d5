package consensus

import (
	"encoding/binary"
	"fmt"

	"github.com/segue-cluster/segue"
)

// Identity is a store's record of its node. It is written first, and only the methods of
// [Store] change it.
type Identity struct {
	// Node is generated with the store and never changes.
	Node segue.NodeID

	// Cluster is the id of the cluster that the node belongs to, zero until it
	// is known. Once set it never changes.
	Cluster [16]byte

	// Generation of that cluster. It only grows.
	Generation uint64

	// Incarnation is the node's latest incarnation, or 0 before the first. It only increases, until [Raft.AbandonLog]. If
	// the cluster knows a higher one, the directory is a stale copy.
	Incarnation segue.Incarnation

	// Retired means that the node has permanently left the cluster. The store cannot be
	// reopened.
	Retired bool
}

// Layout of the identity on disk, format 2, big-endian. Do not change it, add a
// new format.
//
//	offset size
//	0      1    format; 1 has the same layout
//	1      16   node id
//	17     16   cluster id
//	33     8    generation
//	41     8    incarnation
//	49     1    flags: 1 retired
//	50     4    CRC32C of all bytes before
const (
	firstIdentityFormat = 1
	identityFormat      = 2
	identitySize        = 50
	flagRetired         = 1
)

func (id Identity) encode() []byte {
	b := make([]byte, 0, identitySize+4)
	b = append(b, identityFormat)
	b = append(b, id.Node[:]...)
	b = append(b, id.Cluster[:]...)
	b = binary.BigEndian.AppendUint64(b, id.Generation)
	b = binary.BigEndian.AppendUint64(b, uint64(id.Incarnation))

	var flags byte
	if id.Retired {
		flags |= flagRetired
	}

	return seal(nil, append(b, flags))
}

// decodeIdentity returns an error that matches [segue.ErrUnsupported] for an
// intact record of another format.
func decodeIdentity(b []byte) (Identity, error) {
	b, err := unseal(nil, b)
	if err != nil {
		return Identity{}, err
	}

	if len(b) > 0 && b[0] != identityFormat && b[0] != firstIdentityFormat {
		return Identity{}, fmt.Errorf("unknown format %d, this release reads up to %d: %w", b[0], identityFormat, segue.ErrUnsupported)
	}

	if len(b) != identitySize {
		return Identity{}, fmt.Errorf("got %d bytes, want %d", len(b), identitySize)
	}

	id := Identity{
		Node:        segue.NodeID(b[1:17]),
		Cluster:     [16]byte(b[17:33]),
		Generation:  binary.BigEndian.Uint64(b[33:]),
		Incarnation: segue.Incarnation(binary.BigEndian.Uint64(b[41:])),
		Retired:     b[49]&flagRetired != 0,
	}
	if id.Node.IsZero() {
		return Identity{}, fmt.Errorf("missing node ID")
	}

	return id, nil
}

// withCluster returns id with the given cluster and generation, or an error if that change is not allowed.
func (id Identity) withCluster(cluster [16]byte, generation uint64) (Identity, error) {
	switch {
	case cluster == [16]byte{}:
		return id, fmt.Errorf("the cluster ID is zero: %w", segue.ErrBadRequest)
	case id.Cluster != [16]byte{} && id.Cluster != cluster:
		return id, fmt.Errorf("node %s belongs to cluster %x, not to %x: %w", id.Node, id.Cluster, cluster, segue.ErrWrongCluster)
	case generation < id.Generation:
		return id, fmt.Errorf("generation %d is older than %d: %w", generation, id.Generation, segue.ErrFenced)
	}

	id.Cluster, id.Generation = cluster, generation

	return id, nil
}

// withIncarnation returns id with the given incarnation, which must not be lower than the current one.
func (id Identity) withIncarnation(inc segue.Incarnation) (Identity, error) {
	if inc < id.Incarnation {
		return id, fmt.Errorf("incarnation %d is older than %d: %w", inc, id.Incarnation, segue.ErrFenced)
	}

	id.Incarnation = inc

	return id, nil
}
