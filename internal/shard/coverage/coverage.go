// Package coverage decides whether a copy of a shard may serve. Every copy, in memory, in a checkpoint or in a store,
// states its [Coverage], and [Admit] compares that with what was found and with the Raft log. The package is pure.
//
// It detects missing processes, not wrong or outdated content. See docs/internals/admission.md.
package coverage

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// Coverage is what a copy states about itself. It is a disk format. The zero value states nothing, like the copies of
// Segue 0.4.0 and earlier. Processes are named as kind/key.
type Coverage struct {
	// Keys are the processes that the copy must have. They are counted at birth and death, never from what is saved.
	Keys Census `msgpack:"k"`

	// Lacks names processes of the shard that are outside Keys: quarantined ones, and those that were on a source's
	// roster but did not arrive.
	Lacks []string `msgpack:"l,omitempty"`

	// Ended names those of the Keys of a checkpoint that rightly have no state, and are kept for their replies.
	Ended []string `msgpack:"e,omitempty"`

	// Unlisted is set if unknown processes may be missing.
	Unlisted Cause `msgpack:"u,omitempty"`

	// Lost holds the names and descriptions of losses that the Raft log may not have yet.
	Lost []string `msgpack:"x,omitempty"`

	// Unrostered and Rejected describe the copy of a session's target. Rejected matters only if the source died instead
	// of committing.
	Unrostered bool     `msgpack:"r,omitempty"` // the roster has not arrived
	Rejected   []string `msgpack:"j,omitempty"` // given back to the source, which may have changed them since

	// Index is a Raft index at which the copy was current, or 0. The copy has none of the state that was recorded as lost by then.
	Index uint64 `msgpack:"i,omitempty"`

	// Process is set if the copy is that of one quarantined process.
	Process string `msgpack:"p,omitempty"`

	// Mirror and Session describe the checkpoint of a mirror or of a node in a session. Session is the last session that
	// the node knew of; a later one shows that the shard has gone on without this copy.
	Mirror  bool            `msgpack:"m,omitempty"`
	Session segue.SessionID `msgpack:"s,omitempty"`

	// Position is the last write that the copy has.
	Position Position `msgpack:"w,omitempty"`
}

// HomePosition returns the position in the copy's home shard. That of a quarantined process is unknown, because its
// writes are numbered separately.
func (c *Coverage) HomePosition() Position {
	if c.Process != "" {
		return Position{}
	}

	return c.Position
}

// Encode returns the stored form of c.
func (c *Coverage) Encode() []byte {
	b, _ := wire.Marshal(c) // its types always encode, and Decode would take the empty result for damage

	return b
}

// Decode reverses [Coverage.Encode]. A copy with a damaged coverage cannot prove that it is whole.
func Decode(b []byte) (c Coverage) {
	if wire.UnmarshalOpen(b, &c, wire.Limits{Bytes: len(b), Depth: 8, Elements: len(b)}) != nil {
		return Coverage{Unlisted: Miscounted}
	}

	return c
}

// A Cause says why unknown processes may be missing. A loss record lists it in place of a name, and its shard then
// refuses absent processes until the loss is accepted. The texts are part of the Raft log, and must not change.
type Cause string

// The causes.
const (
	Rewound     Cause = "(possibly: writes that the store lost by going back in time)"
	NotStored   Cause = "(processes that were not stored yet)"
	NotReceived Cause = "(processes that had not arrived from the former owner)"
	Miscounted  Cause = "(processes that are missing from the shard's copy)"
	Unmarked    Cause = "(processes of an earlier loss that was not accepted)"
)

// Unlisted reports whether the names of a loss include a [Cause].
func Unlisted(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		return slices.Contains([]Cause{Rewound, NotStored, NotReceived, Miscounted, Unmarked}, Cause(name))
	})
}

const asyncWrites = "(possibly: async writes of the last "

// AsyncWrites describes, in a loss record, the writes of a final period that a crash may have kept from a store.
func AsyncWrites(period string) string { return asyncWrites + period + ")" }

// BeyondAsync reports whether a name in a loss record is anything but [AsyncWrites].
func BeyondAsync(name string) bool { return !strings.HasPrefix(name, asyncWrites) }

// LaterWrites describes, in a loss record, what the copy of a mirror that fell behind lacks.
const LaterWrites = "(possibly: writes after the mirror fell behind)"

// OfWrites reports whether a name in a loss record describes writes that running processes may lack. All such
// descriptions begin alike, as [Rewound] does.
func OfWrites(name string) bool { return strings.HasPrefix(name, "(possibly: ") }
