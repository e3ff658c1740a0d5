package image

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// ErrNoCopy means that this node does not hold the requested state.
var ErrNoCopy = errors.New("this node has no matching copy of the state")

// A Snapshot holds a state as it was before a turn, so that the turn can be undone. The zero value is empty.
//
// It encodes the fields outside containers, and saves the entries that change. The encoding after a turn serves the turn's
// records and, if it is large, the next snapshot, so that a write encodes its state once.
type Snapshot struct {
	before  *buffer
	after   *buffer       // nil unless [Snapshot.Check] has accepted the state
	entries *section.Past // nil if the state has no containers
}

// An encoding is that of a state at one version of its process, without the entries of containers.
type encoding struct {
	of     any // the state
	ver    uint64
	buffer *buffer
}

// Take records the state that a process has, or is about to get, at a version. The snapshot must be closed before the next turn.
func (s *Snapshot) Take(x *Codec, c *Content, state any, ver uint64) (err error) {
	if last := x.encodings.take(c.Addr); last != nil && last.value.of == state && last.value.ver == ver {
		s.before = last.value.buffer
	} else {
		s.before, err = c.encodeRoot(state)
	}

	if err == nil {
		s.keepEntries(c, state)
	}

	return err
}

func (s *Snapshot) keepEntries(c *Content, state any) {
	if c.HasContainers() {
		s.entries = c.kind.Layout.Keep(state)
	}
}

// encodeRoot encodes the fields of a state outside its containers, in this release's version.
func (c *Content) encodeRoot(state any) (*buffer, error) {
	b, s := buffers.Get().(*buffer), c.kind.State
	b.ctx = schema.Ctx{Process: c.Addr.Key, Memory: b.state}

	if c.HasContainers() {
		state, b.ctx.Share = c.kind.Layout.Root(state), schema.Ordinary
	}

	encoded, err := s.EncodeAs(&b.ctx, state, s.Head())
	if err != nil {
		b.free()

		return nil, err
	}

	b.state = encoded

	return b, nil
}

// Check returns an error if the state that a turn has left would not come back equal from its encoding.
func (s *Snapshot) Check(c *Content, state any) error {
	var set any // the entries that the turn has set

	if k := c.kind.State; s.entries != nil {
		if entries, changed := s.entries.Changes(); changed {
			set = entries
			if _, err := k.EncodeAs(&schema.Ctx{Process: c.Addr.Key, Share: schema.Entries}, set, k.Head()); err != nil {
				return err
			}
		}
	}

	after, err := c.encodeRoot(state)
	if err != nil {
		return err
	}

	if err := c.reloads(state, after.state, set); err != nil {
		after.free()

		return err
	}

	s.after = after

	return nil
}

// reloads is [schema.Reloads] for an encodable state. Of its containers, it checks only the entries in set, which may be nil.
func (c *Content) reloads(state any, root []byte, set any) error {
	k, l := c.kind.State, c.kind.Layout
	if l == nil {
		return schema.Reloads(k, state, root)
	}

	part := l.Root(state)
	if set != nil {
		l.Adopt(part, set)
	}

	if wire.Exact(part) {
		return k.Valid(state)
	}

	b, err := k.Encode(part)
	if err != nil {
		return err
	}

	return cmp.Or(schema.Survives(k, part, b, schema.Ordinary), k.Valid(state))
}

// Changed reports whether a state may differ from the snapshot. Fields that are not encoded do not count.
func (s *Snapshot) Changed(c *Content, state any) bool {
	if s.entries != nil {
		if _, changed := s.entries.Changes(); changed {
			return true
		}
	}

	now, err := c.encodeRoot(state)
	if err != nil {
		return true
	}

	defer now.free()

	// The encoding shows neither a pointer that has become shared, nor an empty map that is omitted.
	return !bytes.Equal(now.state, s.before.state) || (c.State != nil && c.reloads(state, now.state, nil) != nil)
}

// Restore returns a new state that equals the recorded one. The former state loses its containers. If the snapshot cannot be
// decoded, a process that exists is parked with it.
func (s *Snapshot) Restore(x *Codec, c *Content) (state any, err error) {
	k, root := c.kind.State, s.before.state
	restored := k.New()

	if s.entries != nil {
		s.entries.Restore(restored)
	}

	s.entries, s.after = nil, nil

	err = Isolate(func() error {
		// No invariant is checked, since the process was served with that state.
		decoded, err := k.DecodeFrom(&schema.Ctx{Share: schema.Ordinary}, root, k.Head())
		if err != nil {
			return err
		}

		c.moveContainers(decoded, restored)
		restored = decoded

		return schema.Rebuild(k, restored)
	})

	if c.State != nil && c.large != nil && c.large.out != nil && c.large.out.state == c.State {
		c.large.out.state = restored
	}

	if err == nil {
		s.keepEntries(c, restored)

		return restored, nil
	}

	if c.State != nil {
		c.State = restored
		x.park(c, root)
	}

	return nil, fmt.Errorf("decode the state from before the turn: %w", err)
}

// moveContainers gives one state the containers of another, with the tracking of their changes.
func (c *Content) moveContainers(to, from any) {
	if c.HasContainers() {
		c.kind.Layout.Keep(from).Restore(to)
	}
}

// park replaces a state by a record with its containers and the given encoding of its other fields.
func (x *Codec) park(c *Content, root []byte) {
	err := Isolate(func() error {
		encode := x.Encode
		if c.HasContainers() {
			encode = x.encodeChunked
		}

		parked, err := encode(c, Opaque(), Envelope{State: root})
		if err != nil {
			return err
		}

		r, err := parked.Root.Take(x.Now())
		if err == nil {
			c.Decode(r)
		}

		return err
	})
	if err != nil {
		c.State = nil
		c.SetNote(handoff.ExtPoisoned, []byte("its state could be neither decoded nor encoded again: "+err.Error()))
	}
}

// Encoded returns the value for [Envelope].State, once the turn has committed or been undone.
func (s *Snapshot) Encoded() []byte {
	if b := s.current(); b != nil {
		return b.state
	}

	return nil
}

func (s *Snapshot) current() *buffer {
	if s.after != nil {
		return s.after
	}

	return s.before
}

// Close empties the snapshot. The process then has the given version.
func (s *Snapshot) Close(x *Codec, c *Content, ver uint64) {
	if s.entries != nil {
		s.entries.End()
	}

	b := s.current()
	if s.after != nil {
		s.before.free()
	}

	*s = Snapshot{}

	if b != nil && !x.keepEncoding(c, ver, b) {
		b.free()
	}
}

// keepEncoding keeps a large encoding for the next snapshot, and reports whether it did.
func (x *Codec) keepEncoding(c *Content, ver uint64, b *buffer) bool {
	if c.State == nil || len(b.state) < handoff.MinPatched || x.PatchBudget == nil {
		return false
	}

	last := &cached[encoding]{value: encoding{c.State, ver, b}, at: x.Now(), bytes: int64(cap(b.state))}

	fits := x.encodings.reserve(last, x.PatchBudget())
	if fits {
		x.encodings.put(c.Addr, last)
	}

	return fits
}
