package image

import "github.com/segue-cluster/segue/internal/wire"

// Limits of the states that [Content.Unload] encodes.
const (
	maxUnloadedValues = 8192 // bounds the delay of the next call
	minUnloadedParts  = 4    // allocations; with fewer, the garbage collector gains nothing
	// This limit excludes states that are mostly text. They are cheap to mark, and other processes
	// may share that text, so that copies would take more memory.
	maxTextPerPart = 64
)

// Unloads reports whether states of the kind can return to their encoded form unnoticed.
func (k *Kind) Unloads() bool { return k.plain }

// Unload reverses [Content.Load] if handlers cannot notice that and it saves allocations, and reports
// whether it did. The state is then as a block delivers it. Unload runs no code of the service.
func (c *Content) Unload(census *wire.Census) bool {
	if c.State == nil || !c.kind.plain || c.large != nil || !census.Take(c.State, maxUnloadedValues) {
		return false
	}

	if census.Objects < minUnloadedParts || census.Text > census.Objects*maxTextPerPart {
		return false
	}

	b := buffers.Get().(*buffer)
	defer b.free()

	if b.encodeState(c, c.kind.State, c.kind.State.Head(), nil) != nil { // the state check reports it
		return false
	}

	c.encoded = string(b.state)
	c.State = nil

	return true
}
