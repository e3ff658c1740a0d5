package image

import (
	"errors"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

// extHalfChanged names the entry that holds a poisoned process's state at the time of the panic, as an [Opaque]
// record. It is part of the wire format. Only records from Segue 0.7.0 and earlier have it.
const extHalfChanged = "half-changed"

// ErrNotKept means that a poisoned process has no state to show.
var ErrNotKept = errors.New("the panic discarded its state")

// sealHalfChanged encodes only the state of c and its residue.
func (x *Codec) sealHalfChanged(c *Content, to Audience) (record []byte, err error) {
	state := Content{Addr: c.Addr, State: c.State, kind: c.kind, large: &large{foreign: c.foreign()}}
	state.retain(c.residue(), nil, nil)

	err = Isolate(func() error {
		image, err := x.Encode(&state, to, Envelope{})
		record = image.Root.Bytes

		return err
	})

	return record, err
}

// keepsState reports whether the entry extHalfChanged is current. Only the text of the panic shows that: an older
// version of Segue does not delete the entry when it repairs the process, so it is stale after a further panic there.
func (c *Content) keepsState() bool {
	if !c.Is(Poisoned) {
		return false
	}

	_, kept := wiretext.CutStateKept(c.PanicText())

	return kept
}

// HalfChanged returns a scratch copy of a poisoned process, with the state that it had at its panic. The schema's
// invariant check and AfterLoad hook are not run on that state.
func (x *Codec) HalfChanged(c *Content) (*Content, error) {
	if !c.keepsState() || c.kind == nil {
		return nil, ErrNotKept
	}

	r, err := handoff.Sealed{Bytes: c.Notes()[extHalfChanged]}.Record(x.Now())
	if err != nil {
		return nil, err
	}

	r.Ext = with(r.Ext, extSample, nil)

	var kept *Content

	err = Isolate(func() (err error) {
		kept, _, err = x.decodeCopy(c.Addr, r, nil)

		return err
	})

	return kept, err
}

// Resume gives a poisoned process the state of [Codec.HalfChanged], with its residue.
func (c *Content) Resume(kept *Content) {
	c.State, c.large = kept.State, kept.large
	c.retain(kept.residue(), c.Outbox(), without(c.Notes(), handoff.ExtPoisoned, extHalfChanged))
}

// notesFor returns the extension entries for the record of a poisoned process, with the kept state in a version
// that the audience can read. A state that cannot be converted stays in its version.
func (x *Codec) notesFor(c *Content, to Audience) map[string][]byte {
	if !c.keepsState() || c.kind == nil || to.Version(c.kind.State) == c.kind.State.Head() {
		return c.Notes()
	}

	kept, err := x.HalfChanged(c)
	if err != nil {
		return c.Notes()
	}

	record, err := x.sealHalfChanged(kept, Audience{agreement: to.agreement, reader: opaque})
	if err != nil {
		return c.Notes()
	}

	return with(c.Notes(), extHalfChanged, record)
}
