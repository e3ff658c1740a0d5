package image

import "github.com/segue-cluster/segue/internal/wire"

// Limits of the states that [Content.Unload] encodes.
const (
	maxUnloadedValues  = 8192    // values in a state; bounds how long the next call waits for decoding
	maxReclaimedValues = 1 << 18 // replaces maxUnloadedValues under memory pressure
	minUnloadedParts   = 4       // heap objects in a state; with fewer, the garbage collector gains nothing
	// This limit, in bytes of text per heap object, excludes states that are mostly text. They cost the garbage
	// collector little, and other processes may share their strings, so that encoded copies would take more
	// memory.
	maxTextPerPart = 64
)

// A Motive is the reason for packing a state.
type Motive uint8

// The motives.
const (
	Idleness Motive = iota // only states that are cheap to decode are packed
	Pressure
)

// Unloads reports whether the kind's state type qualifies for [Content.Unload].
func (k *Kind) Unloads(m Motive) bool { return k.plain && (m == Pressure || !k.validates) }

// Unload packs the process: it replaces the decoded state by its encoding, until the next [Content.Load]. It does
// so only if the copy is equal and saves heap objects, and reports whether it did. It runs no application code.
func (c *Content) Unload(census *wire.Census, m Motive) bool {
	limit := maxUnloadedValues
	if m == Pressure {
		limit = maxReclaimedValues
	}

	if c.State == nil || !c.kind.Unloads(m) || c.large != nil || !census.Take(c.State, limit) {
		return false
	}

	return census.Objects >= minUnloadedParts && census.Text <= census.Objects*maxTextPerPart && c.Repack()
}

// Repack packs a state of any type without containers, and reports whether it did. That is safe for a state that
// no handler has seen since it was decoded.
func (c *Content) Repack() bool {
	if c.State == nil || c.large != nil || c.HasContainers() {
		return false
	}

	b := buffers.Get().(*buffer)
	defer b.free()

	if b.encodeState(c, c.kind.State, c.kind.State.Head(), nil) != nil {
		return false
	}

	c.keepPacked(string(b.state))

	return true
}

// keepPacked replaces the state by its encoding, unless that is empty.
func (c *Content) keepPacked(encoded string) {
	if encoded != "" && c.State != nil && c.large == nil {
		c.State, c.encoded = nil, encoded
	}
}
