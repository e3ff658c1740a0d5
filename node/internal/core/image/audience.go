package image

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// An Audience is the intended reader of an encoded process. [Codec.Peer] returns the audience for another node,
// which gets the negotiated schema versions. All other audiences get this release's versions.
type Audience struct {
	agreement

	reader reader
	node   segue.NodeID
}

// An agreement is the result of comparing this release's schemas with those of a peer.
type agreement struct {
	plans map[string]schema.Plan // by schema name

	// The peer has an older, or a newer, version of some message or reply.
	olderMessages, newerMessages bool
}

// OlderMessages reports whether the audience has an older version of any message or reply. A process of
// any kind can hold one, in a timer, its outbox, a dead letter or its reply table.
func (a Audience) OlderMessages() bool { return a.olderMessages }

// NewerMessages reports whether the audience has a newer version of any message or reply.
func (a Audience) NewerMessages() bool { return a.newerMessages }

type reader uint8

const (
	local reader = iota
	peer
	store
	checkpoint
	opaque
)

// Local is this node, as the reader of a copy that it inspects.
func Local() Audience { return Audience{reader: local} }

// Store is the durable store. It gets whole states with containers in the [Opaque] form.
func Store() Audience { return Audience{reader: store} }

// Checkpoint is the next start of this node. Chunks stay separate.
func Checkpoint() Audience { return Audience{reader: checkpoint} }

// Opaque is a holder that keeps a record undecoded for an unknown release: a backup, or a node that parks the
// process. Chunks and timer messages are packed into entries of the record.
func Opaque() Audience { return Audience{reader: opaque} }

// Plan returns the negotiated plan of a schema, or the zero value if there is none.
func (a Audience) Plan(name string) schema.Plan { return a.plans[name] }

// Version returns the version in which the audience gets a schema: the lower of the two heads,
// or this release's if the audience does not define the schema.
func (a Audience) Version(s schema.Schema) schema.Version {
	if a.plans != nil {
		if v := a.plans[s.Name()].Wire; v != 0 {
			return v
		}
	}

	return s.Head()
}

// AcceptsChunks reports whether the audience can assemble a state of the kind from chunks.
func (a Audience) AcceptsChunks(k *Kind) bool {
	return k.HasContainers() && (a.reader != peer || a.plans[k.Name].Pieces)
}

// downgrade converts a message to the audience's version. It does nothing if k is nil or lacks the message.
func (a Audience) downgrade(k *Kind, b *handoff.Body) error {
	s := k.message(b.Name).Request
	if s == nil {
		return nil
	}

	return s.Downgrade(b, a.Version(s))
}
