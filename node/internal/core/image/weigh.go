package image

import "github.com/segue-cluster/segue/internal/wire"

// messageBytes is roughly the encoded size of an undelivered message without its address and body.
const messageBytes = 64

// Weigh estimates the encoded size of the content in any condition, from up to the given number of values of its
// state. No other goroutine may be feeding its assembler.
func (c *Content) Weigh(samples int) int {
	state, size := c.State, c.EncodedSize()+len(c.residue())

	if c.Assembling() {
		a := c.large.in
		size += len(a.root.Bytes) + a.unmergedBytes

		if a.state != nil {
			state = a.state
		}
	}

	for name, note := range c.Notes() {
		size += len(name) + len(note)
	}

	for i := range c.Outbox() {
		m := &c.Outbox()[i]
		size += messageBytes + len(m.To) + len(m.Request.Body.Bytes)
	}

	return size + wire.WeighAll(state, samples)
}
