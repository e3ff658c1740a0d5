package schema

import "runtime/debug"

// A migration converts one state through a kind's steps. The state is held as bytes, as undecoded fields (a Doc)
// or as a Go value, and changes form only when a step requires it. Consecutive lens steps thus share one pass over
// the fields, and consecutive typed steps pass Go values.
type migration struct {
	chain    *chain
	ctx      *Ctx // a copy for the steps, which may modify it
	process  string
	from, to Version
	at       Version

	residue  *Residue // the caller's residue; may be nil
	remains  *remains // the decoded residue; nil if it is unused or in the format of a later release
	bare     bool     // do not restore any residue
	restored bool     // some residue was restored

	memo    *Memo    // cached results of the state's previous conversion; may be nil
	scratch *scratch // reusable buffers; may be nil

	scanned bool // raw is known to be within the limits

	// Exactly one of these is set.
	raw   []byte
	doc   *Doc
	value any // a pointer to the Go type of version at

	coded []byte // cached encoding of value, or nil
}

// start returns a migration with its own copy of ctx, which may be nil.
func (c *chain) start(ctx *Ctx, from, to Version) *migration {
	own := Ctx{}
	if ctx != nil {
		own = *ctx
	}

	m := &migration{chain: c, ctx: &own, process: own.Process, from: from, to: to, at: from, residue: own.Residue}
	own.Kind = c.name
	own.From = from
	own.To = to
	own.Residue = nil
	own.Memory = nil
	own.Memo = nil

	return m
}

// run takes all steps.
func (m *migration) run() (err error) {
	if m.residue != nil && m.from != m.to {
		m.remains, err = m.residue.open()
		if err != nil {
			return err
		}
	}

	for m.at != m.to {
		at, dir := m.at, Up
		if m.to < m.at {
			dir = Down
		}

		if next, err := m.advance(dir); err != nil {
			e := asFailure(ClassTransform, err)
			e.HopFrom = at
			e.HopTo = next
			e.Direction = dir

			return e
		}
	}

	return nil
}

// advance runs the next step, or several at once where possible, and returns the version that they lead to.
func (m *migration) advance(dir Direction) (Version, error) {
	m.scanned = false

	if c := m.shortcut(dir); c != nil {
		next := c.end(dir)

		err := m.convert(c.typed, dir)
		m.at = next

		return next, err
	}

	next := m.at.next(dir)
	s := m.chain.stepFrom(min(m.at, next))

	switch {
	case m.keeps(s, dir):
		return next, m.cross(s, dir)
	case !m.idle(s) && m.spliceTo(m.moves(dir)):
		return m.at, nil
	}

	return next, m.hop(s, dir)
}

// idle reports whether the step has no work to do, because it changes only the meaning of the state.
func (m *migration) idle(s *step) bool {
	return s.typed == nil && len(s.ops) == 0 && (m.value == nil || m.chain.at(s.from).typ == m.chain.at(s.from+1).typ)
}

// moves returns the farthest version that one [splice], a precomputed single pass over the bytes, can reach. It
// stops before a step that cannot be spliced or that involves residue.
func (m *migration) moves(dir Direction) Version {
	end := m.at

	for end != m.to {
		s := m.chain.stepFrom(min(end, end.next(dir)))
		if !s.moves || m.keeps(s, dir) {
			break
		}

		end = end.next(dir)
	}

	return end
}

// spliceTo runs all steps up to the version end as one splice. It reports false if there is no such splice or it
// fails; running the steps singly then produces any error.
func (m *migration) spliceTo(end Version) bool {
	if m.doc != nil || end == m.at {
		return false
	}

	return m.splice(m.chain.spliceOf(m.at, end), end)
}

// splice runs s, which converts the state to the version end. It reports false if s is nil or fails.
func (m *migration) splice(s *splice, end Version) bool {
	if s == nil {
		return false
	}

	raw, err := m.encode()
	if err != nil {
		return false
	}

	b, ok := s.run(m.scratch.take(), raw, m.chain, m.memo.of(s))
	if ok {
		m.scratch.keep(b)
		m.raw = b
		m.at = end
		m.scanned = s.plain || m.chain.trusted
	}

	return ok
}

// hop runs one step, without saving or restoring residue.
func (m *migration) hop(s *step, dir Direction) error {
	var err error

	switch {
	case s.bridge != nil:
		err = m.crossBridge(s, dir)
	case m.idle(s):
	case s.typed != nil:
		err = m.convert(s.typed, dir)
	case s.moves && m.spliceTo(m.at.next(dir)):
		return nil
	default:
		err = m.split()
		if err == nil {
			err = runOps(m.ctx, m.doc, s.ops, dir)
		}
	}

	if err == nil {
		m.at = m.at.next(dir)
	}

	return err
}

// convert runs the function of a typed step.
func (m *migration) convert(t *typedStep, dir Direction) error {
	fresh := m.value == nil

	if err := m.decode(t.input(dir).zero); err != nil {
		return err
	}

	// A step from the head usually gets a running process's value, so it may rely on fields that the AfterLoad
	// hook rebuilds. Run the hook on a value that was just decoded.
	if fresh && m.at == m.chain.head && m.ctx.Share == Everything {
		if err := m.chain.rebuild(m.value); err != nil {
			return err
		}
	}

	v, err := t.run(m.ctx, m.value, dir)
	m.value, m.coded = v, nil

	return err
}

// runOps runs the ops of one step over d. A panic of an op is its error.
func runOps(c *Ctx, d *Doc, ops []Op, dir Direction) (err error) {
	var op Op

	defer func() {
		if r := recover(); r != nil {
			err = &Error{Class: ClassPanic, Op: op.Doc().Text, Stack: debug.Stack(), Err: panicError(r)}
		}
	}()

	for i := range ops {
		if dir == Up {
			op = ops[i]
			err = op.Up(c, d)
		} else {
			op = ops[len(ops)-1-i]
			err = op.Down(c, d)
		}

		if err != nil {
			e := asFailure(ClassTransform, err)
			e.Op = op.Doc().Text

			return e
		}
	}

	return nil
}

// carry runs all steps and returns the encoded state. It checks the limits, so that a state that the next owner
// would reject fails while this node still has it.
func (m *migration) carry() ([]byte, error) {
	if err := m.run(); err != nil {
		return nil, err
	}

	b, err := m.encode()
	if err != nil {
		return nil, err
	}

	if m.scanned {
		return b, nil
	}

	return b, scan(b, m.chain.limits)
}

// load takes all steps to the head and returns the state as a valid value.
func (m *migration) load() (any, error) {
	if err := m.run(); err != nil {
		return nil, err
	}

	return m.headValue()
}

// headValue returns a state that has reached the head as a valid value.
func (m *migration) headValue() (any, error) {
	if err := m.decode(m.chain.newHead); err != nil {
		return nil, err
	}

	if m.ctx.Share != Everything {
		return m.value, nil
	}

	return m.value, m.chain.loaded(m.value)
}

// leave stores the updated residue in the caller's [Residue].
func (m *migration) leave() error {
	if m.remains == nil {
		return nil
	}

	r, err := m.remains.seal(m.chain.maxResidue)
	if err == nil {
		*m.residue = r
	}

	return err
}

// place adds the kind, the process and the versions of the conversion to err.
func (m *migration) place(err error) error {
	e := asFailure(ClassTransform, err)
	e.Kind = m.chain.name
	e.Process = m.process
	e.From = m.from
	e.To = m.to

	return e
}
