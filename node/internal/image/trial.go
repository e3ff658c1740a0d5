package image

import (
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

// EncodeState returns the loaded state alone, in a version.
func (c *Content) EncodeState(v schema.Version) ([]byte, error) {
	residue := schema.Residue(c.residue())

	return c.kind.State.EncodeAs(&schema.Ctx{Process: c.Addr.Key, Residue: &residue}, c.State, v)
}
