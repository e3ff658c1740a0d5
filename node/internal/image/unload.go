package image

import "github.com/segue-cluster/segue/internal/wire"

// Limits of the states that [Content.Unload] encodes.
const (
	maxUnloadedValues = 8192 // values in a state; bounds how long the next call waits for decoding
	minUnloadedParts  = 4    // heap objects in a state; with fewer, the garbage collector gains nothing
	// This limit, in bytes of text per heap object, excludes states that are mostly text. They cost the garbage
	// collector little, and other processes may share their strings, so that encoded copies would take more
	// memory.
	maxTextPerPart = 64
)

// Unloads reports whether the kind's state type qualifies for [Content.Unload].
func (k *Kind) Unloads() bool { return k.plain }

// Unload packs the process: it replaces the decoded state by its encoding, until the next [Content.Load]. It does
// so only if handlers cannot notice and it saves heap objects, and reports whether it did. It runs no application
// code.
func (c *Content) Unload(census *wire.Census) bool {
	if c.State == nil || !c.kind.plain || c.large != nil || !census.Take(c.State, maxUnloadedValues) {
		return false
	}

	if census.Objects < minUnloadedParts || census.Text > census.Objects*maxTextPerPart {
		return false
	}

	b := buffers.Get().(*buffer)
	defer b.free()

	if b.encodeState(c, c.kind.State, c.kind.State.Head(), nil) != nil { // package statescan reports unencodable states
		return false
	}

	c.encoded = string(b.state)
	c.State = nil

	return true
}
