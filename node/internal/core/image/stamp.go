package image

import (
	"encoding/binary"
	"math/rand/v2"

	"github.com/segue-cluster/segue/handoff"
)

// A Stamp names a note with a random number, which tells the followers of a process that something has happened
// since their last read. Only kinds with streams have stamps.
type Stamp string

// The stamps. Their names are stored. They have the prefix of timers' periods, which does not keep a process
// from being passivated.
const (
	// Generation changes when the process is created, when its state is replaced outside a handler, and when it
	// continues from a stored state that may lack writes.
	Generation Stamp = "period/\x00generation"
	// Eviction changes when a handler evicts a member.
	Eviction Stamp = "period/\x00eviction"
)

// Stamp returns the value of a stamp, or 0 if it was never set.
func (c *Content) Stamp(s Stamp) uint64 {
	value, _ := binary.Uvarint(c.Notes()[string(s)])

	return value
}

// Restamp gives a stamp a new value.
func (c *Content) Restamp(s Stamp) {
	if c.kind != nil && c.kind.Stamped {
		c.SetNote(string(s), newStamp())
	}
}

func newStamp() []byte { return binary.AppendUvarint(nil, rand.Uint64()) }

// RestampStored gives a loaded process a new [Generation], and marks it to be stored again.
func (x *Codec) RestampStored(s *handoff.Stored) error {
	if k := x.Kinds[s.Process.Kind]; k == nil || !k.Stamped {
		return nil
	}

	return amendStored(s, func(r *handoff.Record) { r.Ext = with(r.Ext, string(Generation), newStamp()) })
}

// amendStored changes the record of a loaded process that has a state, and marks it to be stored again.
func amendStored(s *handoff.Stored, change func(*handoff.Record)) error {
	if s.Record.Bytes == nil || s.Ended {
		return nil
	}

	amended, err := s.Record.Amend(s.Record.At, func(r *handoff.Record) error {
		change(r)

		return nil
	})
	if err != nil {
		return err
	}

	amended.Ver, amended.At = s.Record.Ver, s.Record.At
	s.Record, s.Outdated = amended, true

	return nil
}
