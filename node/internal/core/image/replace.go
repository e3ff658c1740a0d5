package image

import "github.com/segue-cluster/segue/handoff"

// Replace gives a process in any condition another state. Its outbox, dead letters and timers stay. If the old state
// was decoded, its residue stays too, just as when a handler changes the state. Otherwise the [Content.Notes] that
// describe the old record, including the mark of a panic, are removed.
func (c *Content) Replace(state any) {
	c.Restamp(Generation)

	if c.State != nil {
		if c.HasContainers() {
			c.kind.Layout.KeepResidue(state, c.State)
		}

		c.State = state

		return
	}

	c.State = state
	c.encoded = ""
	c.large = nil
	c.retain(nil, c.Outbox(), without(c.Notes(), handoff.ExtPoisoned, extHalfChanged, extTimers, extChunks, extZones))
}
