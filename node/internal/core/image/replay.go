package image

import (
	"bytes"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// Partial reports whether a record is a [Sample] that has only some entries of its state.
func Partial(r *handoff.Record) bool {
	_, ok := r.Ext[extSample]

	return ok
}

// LoadCopy returns the content of a record as a node that takes it over would have it. The record
// is unchanged, and shares no state with the result.
func (x *Codec) LoadCopy(addr segue.Address, r handoff.Record) (*Content, error) {
	c, _, err := x.decodeCopy(addr, r, nil)

	return c, err
}

// EncodeForReplay returns the record of a loaded process without its undelivered messages, in memory of its own.
func (x *Codec) EncodeForReplay(c *Content, timers []handoff.Timer) ([]byte, error) {
	view := Content{Addr: c.Addr, State: c.State, kind: c.kind}
	view.retain(c.residue(), nil, without(c.Notes(), handoff.ExtDeadLetters, handoff.ExtShelf))

	sealed, err := x.EncodeRecord(&view, Local(), Envelope{Ver: 1, Timers: timers})

	return bytes.Clone(sealed.Bytes), err
}

// EncodeState returns the loaded state alone, in a version.
func (c *Content) EncodeState(v schema.Version) ([]byte, error) {
	residue := schema.Residue(c.residue())

	return c.kind.State.EncodeAs(&schema.Ctx{Process: c.Addr.Key, Residue: &residue}, c.State, v)
}
