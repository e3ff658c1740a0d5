package schema

import "bytes"

// keeps reports whether something is lost in the step in direction dir, or comes
// back in it. All other steps need no more than [migration.hop].
func (m *migration) keeps(s *step, dir Direction) bool {
	return m.remains != nil && (s.loses(dir) || m.remains.has(s.from))
}

// cross takes a step, brings back what was lost in it on the way here, and keeps
// what the way back could not rebuild.
func (m *migration) cross(s *step, dir Direction) error {
	if m.crossReversibly(s, dir) {
		return nil
	}

	was, err := m.bytes()
	if err != nil {
		return err
	}

	if m.value == nil { // it is taken apart below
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
			m.raw, m.value, m.coded = b, nil, nil
			m.restored, m.scanned = true, false
			is = b
		}
	}

	if !s.loses(dir) {
		return nil
	}

	// A state that cannot go back as it is has no way back to compare with.
	if back := m.back(s, dir, is); back != nil {
		if l, some := s.side(dir).lacks(was, back, 0); some {
			m.remains.hops = append(m.remains.hops, crossed{From: s.from, Up: dir == Up, Lost: l})
		}
	}

	return nil
}

// maxTries is the number of parts that are brought back one by one, where they
// cannot come back together.
const maxTries = 64

// merge returns the state is with what l kept of it, as far as that changes
// nothing of what the version that it comes from would see: there it was, and
// what it got there counts.
func (m *migration) merge(s *step, dir Direction, l *lost, was, is []byte) []byte {
	shape := s.side(dir.reverse())

	all, changed := shape.restore(is, l)
	if !changed {
		return is
	}

	var plain []byte // what that version would see without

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

// back returns what the state b would be if it went the step back, nil if it
// cannot. It starts from bytes, as a state that arrives does: what a version
// leaves out of them is lost, although its Go value has it.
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
