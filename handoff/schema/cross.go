package schema

import "bytes"

// keeps reports whether running the step in direction dir may save or restore residue. If not, [migration.hop],
// which ignores residue, is enough to run it.
func (m *migration) keeps(s *step, dir Direction) bool {
	return m.remains != nil && (s.loses(dir) || m.remains.has(s.from))
}

// cross runs a step with residue. It restores the data that the opposite direction lost earlier, and saves the
// data that reversing the step could not rebuild.
func (m *migration) cross(s *step, dir Direction) error {
	if m.crossReversibly(s, dir) {
		return nil
	}

	was, err := m.bytes()
	if err != nil {
		return err
	}

	if m.value == nil { // check the limits first, because computing the residue splits the bytes into parts
		if err := scan(was, m.chain.limits); err != nil {
			return err
		}
	}

	if err := m.hop(s, dir); err != nil {
		return err
	}

	is, err := m.bytes()
	if err != nil {
		return err
	}

	if l := m.remains.take(s.from, dir); l != nil && !m.bare {
		if b := m.merge(s, dir, l, was, is); !bytes.Equal(b, is) {
			m.raw = b
			m.value = nil
			m.coded = nil
			m.restored, m.scanned = true, false
			is = b
		}
	}

	if !s.loses(dir) {
		return nil
	}

	// If the reverse conversion fails, there is nothing to compare with, and no residue is saved.
	if back := m.back(s, dir, is); back != nil {
		if l, some := s.side(dir).lacks(was, back, 0); some {
			m.remains.hops = append(m.remains.hops, crossed{From: s.from, Up: dir == Up, Lost: l})
		}
	}

	return nil
}

// maxTries limits the parts of a residue that are tried singly when they cannot all be restored together.
const maxTries = 64

// merge restores the residue l into the step's output (is). It omits parts that would contradict the step's input
// (was) when converted back, because changes made in the input's version take precedence.
func (m *migration) merge(s *step, dir Direction, l *lost, was, is []byte) []byte {
	shape := s.side(dir.reverse())

	all, changed := shape.restore(is, l)
	if !changed {
		return is
	}

	var plain []byte // the output converted back without any residue

	fits := func(b []byte) bool {
		back := m.back(s, dir, b)
		if back == nil || bytes.Equal(back, was) {
			return back != nil
		}

		if plain == nil {
			plain = m.back(s, dir, is)
		}

		return s.side(dir).either(back, was, plain)
	}

	if fits(all) {
		return all
	}

	some := is

	for i := range l.Inner[:min(len(l.Inner), maxTries)] {
		if b, changed := shape.restore(some, &lost{Inner: l.Inner[i : i+1]}); changed && fits(b) {
			some = b
		}
	}

	return some
}

// back converts the state b back across the step, and returns nil on failure. It starts from bytes, like a state
// from a peer, so data that is in the Go value but not in its encoding counts as lost.
func (m *migration) back(s *step, dir Direction, b []byte) []byte {
	if s.exit != "" {
		return nil
	}

	ctx := *m.ctx
	ctx.From, ctx.To = m.to, m.from

	back := &migration{chain: m.chain, ctx: &ctx, at: m.at, raw: b, memo: m.memo, scratch: m.scratch}
	defer back.release()

	if back.hop(s, dir.reverse()) != nil {
		return nil
	}

	out, err := back.encode()
	if err != nil {
		return nil
	}

	return out
}
