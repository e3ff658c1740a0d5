package image

import (
	"maps"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// A Condition says whether a process has a state, and if not, why. Conditions combine into sets.
type Condition uint8

// The conditions. In each, a process may have timers, an outbox and notes (named extension entries of its record).
const (
	Live     Condition = 1 << iota // it has a state that this release can read
	Ended                          // it has no state, or never had one
	Poisoned                       // it has no state after a panic, as records from Segue 0.7.0 and earlier may say
	Parked                         // its state is still in its record: Load has failed or is yet to run
	Staged                         // it holds a saved record until a restore finishes
	Lost                           // its record says that its state was lost with a node
)

// Content is a process in memory, without its timers and reply table. Only one goroutine at a
// time may use it; Addr never changes.
type Content struct {
	Addr  segue.Address
	State any // pointer to the kind's state type; nil unless the process is live and loaded

	kind    *Kind  // nil if this release does not define it
	encoded string // a valid state in this release's version, until it is loaded
	// record has the residue, outbox and notes, and the state of a parked process. It may be nil.
	// Its slices and maps may be shared, and are replaced rather than modified.
	record *handoff.Record
	large  *large
}

// large is the part of a [Content] that only a state with containers needs.
type large struct {
	out     *Copy
	in      *Assembler
	foreign map[string][]byte // entries of containers that this release does not have
}

// NewContent returns the content of a process that has no state yet.
func (x *Codec) NewContent(addr segue.Address) Content {
	return Content{Addr: addr, kind: x.Kinds[addr.Kind]}
}

// Condition returns the condition of the process.
func (c *Content) Condition() Condition {
	switch {
	case c.State != nil || c.encoded != "":
		return Live
	case c.record == nil:
		return Ended
	case c.record.Codec != handoff.CodecNone && c.record.Codec != handoff.CodecLost:
		return Parked
	case c.PoisonReason() != "":
		return Poisoned
	case len(c.record.Ext[handoff.ExtStaged]) > 0:
		return Staged
	case c.record.Codec == handoff.CodecLost:
		return Lost
	}

	return Ended
}

// Is reports whether the condition is in a set.
func (c *Content) Is(set Condition) bool { return c.Condition()&set != 0 }

// Exists reports whether the process has a state, readable or not.
func (c *Content) Exists() bool { return c.Is(Live | Parked) }

// Remains reports whether the process must be kept: it has a state, is poisoned or staged, or has undelivered
// messages or a shelf.
func (c *Content) Remains() bool {
	return !c.Is(Ended|Lost) || len(c.Outbox())+len(c.DeadLetters()) > 0 || c.HasShelf()
}

// Undecoded returns the record of a process in the condition [Parked], and nil for any other. It is read-only.
func (c *Content) Undecoded() *handoff.Record {
	if !c.Is(Parked) {
		return nil
	}

	return c.record
}

// EncodedSize returns the size in bytes of a state that is not loaded.
func (c *Content) EncodedSize() int {
	if c.Is(Parked) {
		return len(c.record.State)
	}

	return len(c.encoded)
}

// Chunked reports whether the state is being copied or assembled, or has foreign entries.
func (c *Content) Chunked() bool { return c.large != nil }

// HasContainers reports whether the state of the process's kind has containers.
func (c *Content) HasContainers() bool { return c.kind.HasContainers() }

func (c *Content) foreign() map[string][]byte {
	if c.large == nil {
		return nil
	}

	return c.large.foreign
}

// Create gives a process its first state, unless it has one. Its messages and notes stay.
func (c *Content) Create(state any) {
	if c.State == nil {
		c.State = state
		c.retain(nil, c.Outbox(), without(c.Notes(), extTimers, extChunks))
		c.Restamp(Generation)
	}
}

// Reset replaces the state of a process in any condition. Only its messages and its shelf stay.
func (c *Content) Reset(state any) {
	outbox, dead := c.Outbox(), c.DeadLetters()
	shelved := c.Notes()[handoff.ExtShelf]

	if c.Assembling() {
		c.large = nil
	}

	c.State, c.encoded = state, ""
	c.retain(nil, outbox, nil)
	c.SetDeadLetters(dead)

	if state != nil {
		c.Restamp(Generation)
	}

	if shelved != nil {
		c.SetNote(handoff.ExtShelf, shelved)
	}
}

// End drops the state and its residue.
func (c *Content) End() {
	c.State = nil
	c.retain(nil, c.Outbox(), c.Notes())
}

// PoisonReason returns "" unless the process is poisoned.
func (c *Content) PoisonReason() string { return string(c.Notes()[handoff.ExtPoisoned]) }

// Outbox returns the undelivered messages. The caller may only append to them.
func (c *Content) Outbox() []handoff.Outgoing {
	if c.record == nil {
		return nil
	}

	return c.record.Outbox
}

// SetOutbox replaces the undelivered messages.
func (c *Content) SetOutbox(list []handoff.Outgoing) {
	if len(list)+len(c.Outbox()) > 0 {
		c.amend(list, c.Notes())
	}
}

// DeadLetters returns the encoded dead letters.
func (c *Content) DeadLetters() []byte { return c.Notes()[handoff.ExtDeadLetters] }

// SetDeadLetters replaces the encoded dead letters.
func (c *Content) SetDeadLetters(b []byte) {
	if len(b) > 0 {
		c.SetNote(handoff.ExtDeadLetters, b)
	} else {
		c.DeleteNote(handoff.ExtDeadLetters)
	}
}

// Notes returns the named entries that travel with the process. They are read-only.
func (c *Content) Notes() map[string][]byte {
	if c.record == nil {
		return nil
	}

	return c.record.Ext
}

// SetNote adds or replaces a note. It retains value.
func (c *Content) SetNote(name string, value []byte) {
	c.amend(c.Outbox(), with(c.Notes(), name, value))
}

// DeleteNote removes a note, if it exists.
func (c *Content) DeleteNote(name string) {
	if _, ok := c.Notes()[name]; ok {
		c.amend(c.Outbox(), without(c.Notes(), name))
	}
}

// amend replaces the outbox and the notes.
func (c *Content) amend(outbox []handoff.Outgoing, notes map[string][]byte) {
	if c.record == nil || c.record.Codec == handoff.CodecNone {
		c.retain(c.residue(), outbox, notes)

		return
	}

	r := *c.record
	r.Outbox, r.Ext = outbox, notes
	c.record = &r
}

// retain replaces the record by one without a state.
func (c *Content) retain(residue []byte, outbox []handoff.Outgoing, notes map[string][]byte) {
	c.record = nil
	if len(residue)+len(outbox)+len(notes) > 0 {
		c.record = &handoff.Record{Residue: residue, Outbox: outbox, Ext: notes}
	}
}

func (c *Content) residue() []byte {
	if c.record == nil {
		return nil
	}

	return c.record.Residue
}

// with returns a copy of ext with one more entry. A nil value is stored as empty, since nil is encoded
// differently.
func with(ext map[string][]byte, name string, value []byte) map[string][]byte {
	out := make(map[string][]byte, len(ext)+1)
	maps.Copy(out, ext)

	out[name] = value
	if value == nil {
		out[name] = []byte{}
	}

	return out
}

// without returns a copy of ext without some entries.
func without(ext map[string][]byte, names ...string) map[string][]byte {
	ext = maps.Clone(ext)
	for _, name := range names {
		delete(ext, name)
	}

	return ext
}

// CheckState returns an error if the state could not be encoded, and visits at most budget values to find out. A
// state that has not been decoded needs no check.
func (c *Content) CheckState(budget int) error {
	if c.State == nil {
		return nil
	}

	return wire.Check(c.State, budget)
}

// CodecFailed reports whether err is an encoding error that [Content.CheckState] cannot predict, because it does
// not run the custom encoders of the state's types.
func CodecFailed(err error) bool {
	return wire.ClassOf(err) == wire.Codec || wire.ClassOf(err) == wire.Duplicate
}

// PanicText is [Content.PoisonReason] without the name of the error.
func (c *Content) PanicText() string {
	return strings.TrimSuffix(c.PoisonReason(), ": "+segue.ErrPoisoned.Error())
}
