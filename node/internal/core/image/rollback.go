package image

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
)

// ErrNoCopy means that this node does not hold the requested state.
var ErrNoCopy = errors.New("this node has no matching copy of the state")

// A Snapshot holds a state as it was before a turn, in case its handler panics. The zero value is empty.
type Snapshot struct {
	root    *buffer       // the encoded fields outside containers
	entries *section.Past // nil if the state has no containers
	err     error         // why root is incomplete
	sent    []byte        // a whole record from [Snapshot.Reuse]; if set, the other fields are unused
}

// Taken reports whether the snapshot holds a state.
func (s *Snapshot) Taken() bool { return s.root != nil || s.sent != nil }

// Reuse takes the snapshot by copying the record that the turn's patch will build on, which is cheaper than encoding a large
// state again. It reports false if there is no such record.
func (s *Snapshot) Reuse(x *Codec, turn *handoff.Effect) bool {
	s.sent = x.bases.clone(turn.Process, turn.Link, turn.Ver)

	return s.sent != nil
}

// Take records a loaded state. The snapshot must be closed before the next turn.
func (s *Snapshot) Take(c *Content) {
	var p *part

	if l := c.kind.Layout; l != nil {
		p = &part{root: l.Root(c.State)}
		s.entries = l.Keep(c.State)
	}

	s.root = buffers.Get().(*buffer)
	s.err = s.root.encodeState(c, c.kind.State, c.kind.State.Head(), p)
}

// Restore gives a poisoned process the recorded state.
func (s *Snapshot) Restore(x *Codec, c *Content) error {
	switch {
	case s.sent != nil:
		return x.RollBack(c, slices.Clone(s.sent)) // the state may share the memory of its record
	case s.root == nil:
		return ErrNoCopy
	case s.err != nil:
		return s.err
	}

	k := c.kind.State

	// No invariant is checked, since the process was served with that state.
	state, err := k.DecodeFrom(&schema.Ctx{Share: schema.Ordinary}, s.root.state, k.Head())
	if err != nil {
		return fmt.Errorf("decode snapshot: %w", err)
	}

	if s.entries != nil {
		state = s.entries.Restore(state)
	}

	if err := schema.Rebuild(k, state); err != nil {
		return fmt.Errorf("decode snapshot: %w", err)
	}

	c.State = state
	c.DeleteNote(handoff.ExtPoisoned)
	c.DeleteNote(extHalfChanged)

	return nil
}

// Close empties the snapshot.
func (s *Snapshot) Close() {
	if s.entries != nil {
		s.entries.End()
	}

	if s.root != nil {
		s.root.free()
	}

	handoff.FreeRecord(s.sent)

	*s = Snapshot{}
}

// RollBack replaces the content by that of a self-contained record of a process with a readable state. After an
// error it is unchanged.
func (x *Codec) RollBack(c *Content, record []byte) error {
	r, err := handoff.Sealed{Bytes: record}.Record(x.Now())
	if err != nil {
		return err
	}

	before, _, err := x.decodeCopy(c.Addr, r, nil)
	if err != nil {
		return err
	}

	if before.State == nil {
		return ErrNoCopy
	}

	c.State = before.State
	c.record = before.record
	c.large = before.large

	return nil
}
