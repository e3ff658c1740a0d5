package durable

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A Schema identifies how a node stores and reads a kind. If it is equal on two nodes, they can hand each other
// passive processes without reading them from the store.
type Schema struct {
	Head schema.Version `msgpack:"v"`
	// Fingerprint is the state's fingerprint, hashed with whatever else must match: see [SchemaOf].
	Fingerprint schema.Fingerprint `msgpack:"f"`
}

// SchemaOf describes a kind as a release stores it.
func SchemaOf(k *kind.Kind, release string) Schema {
	s := Schema{Head: k.State.Head(), Fingerprint: k.State.FingerprintOf(k.State.Head())}

	var conditions []byte

	if schema.Validates(k.State.Schema) { // the code of another release may reject a state
		conditions = fmt.Appendf(conditions, "release %q", release)
	}

	for _, name := range slices.Sorted(maps.Keys(k.Handlers)) {
		if reply := k.Handlers[name].Reply; reply != nil && reply.Head() > 1 { // cached replies are stored too
			conditions = fmt.Appendf(conditions, "reply %q %d", name, reply.Head())
		}
	}

	if conditions != nil {
		sum := sha256.Sum256(append(conditions, s.Fingerprint[:]...))
		s.Fingerprint = schema.Fingerprint(sum[:len(s.Fingerprint)])
	}

	return s
}
