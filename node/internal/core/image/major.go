package image

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// extMajor holds the [span] of the release that wrote a record. It is part of the wire format.
const extMajor = "major"

// A span is the range of schema versions from a release's newest Restart step to its head. First is 0 without such
// a step. The type is part of the wire format.
type span struct {
	First schema.Version `msgpack:"f"`
	Head  schema.Version `msgpack:"h"`
}

func spanOf(m schema.Manifest) span {
	s := span{Head: m.Head}

	for _, e := range m.Exits {
		if e.Verdict == schema.VerdictRestart {
			s.First = e.From + 1
		}
	}

	return s
}

// writerOf returns the span of the release that wrote a record. It is zero if the record has neither a state nor a
// valid extMajor entry.
func writerOf(r *handoff.Record) span {
	s, _ := entry[span](r, extMajor)
	if r.Codec == handoff.CodecMsgpack {
		s.Head = schema.Version(r.Schema)
	}

	return s
}

// precedes reports whether a Restart step lies between s and a newer span.
func (s span) precedes(newer span) bool { return s.Head != 0 && s.Head < newer.First }

// Consent says which Restart steps an operator has accepted. Its methods must not block.
type Consent interface {
	// Moves reports whether this release may exchange a kind with a release across such a step.
	Moves(kind string) bool
	// Shelves reports whether this release may set aside a state of another major version.
	Shelves(kind string, own, other schema.Version) bool
	// Withheld reports whether a start on the states of an older major version is no consent, because the newer one was waiting for it.
	Withheld(kind string, other schema.Version) bool
}

// Restarts reports whether a Restart step of a kind lies between this release and the audience.
func (a Audience) Restarts(kind string) bool { return a.plans[kind].Verdict == schema.VerdictRestart }

// Met notes the kinds of which a peer, given its encoded manifests, runs an older major version. Such a peer shows
// that the upgrade is not a restart of the whole cluster, so this node needs [Consent] to set aside the older
// states.
func (x *Codec) Met(manifests []byte) {
	list, _ := codec.DecodeManifests(manifests) // a keeper has none

	for _, m := range list {
		if k := x.Kinds[m.Kind]; k != nil && spanOf(m).precedes(k.span) {
			x.metOlder.Store(k.Name, struct{}{})
		}
	}
}

func (x *Codec) hasMetOlder(k *Kind) bool {
	if k.span.First == 0 {
		return false
	}

	_, met := x.metOlder.Load(k.Name)

	return met
}

// mayCross reports whether a plan has a Restart step that processes may cross. A rehearsal, whose peer
// has no incarnation, needs no consent.
func (x *Codec) mayCross(with handoff.Peer, p *schema.Plan) bool {
	kind, _, _ := strings.Cut(p.Kind, ".") // a message's schema is named "kind.message", and shares its kind's consent
	if p.Verdict != schema.VerdictRestart || p.Wire == 0 || x.Kinds[kind] == nil {
		return false
	}

	return with.Inc == 0 || (x.Consent != nil && x.Consent.Moves(kind))
}

// markMajor adds this release's span to a record that another major version may read.
func (x *Codec) markMajor(r *handoff.Record, c *Content, to Audience) error {
	if c.kind == nil || c.Is(Parked) || (!c.HasShelf() && !to.Restarts(c.kind.Name) && !x.hasMetOlder(c.kind)) {
		return nil
	}

	return setEntry(r, extMajor, c.kind.span)
}

// Ends reports whether a Restart step of this release discards the state of a record.
func (x *Codec) Ends(r *handoff.Record) bool {
	k := x.Kinds[r.Kind]

	return k != nil && r.Codec == handoff.CodecMsgpack && writerOf(r).precedes(k.span)
}

// TakeShelved returns the kinds that may have gained a process with a shelf since the last call.
func (x *Codec) TakeShelved() (kinds []string) {
	for name := range x.Kinds {
		if _, ok := x.shelved.LoadAndDelete(name); ok {
			kinds = append(kinds, name)
		}
	}

	slices.Sort(kinds)

	return kinds
}
