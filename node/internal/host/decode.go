package host

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// load makes the state of a process from its record, if that was not done.
func (h *Host) load(p *process) error {
	comes := p.large != nil && p.large.in != nil
	if comes || p.sealed != nil {
		defer h.resendable.setUnopened(p, false)
	}

	if comes {
		h.takeAll(p, p.large.in)

		if root := p.large.in.root; root.Bytes != nil {
			p.sealed = &root
		}
	}

	if p.sealed != nil {
		r, err := p.sealed.Record(h.now())
		if err != nil {
			return fmt.Errorf("its record: %w", err)
		}

		p.sealed = nil
		h.adopt(p, &r)
	}

	switch {
	case p.record != nil && len(p.record.Piece) > 0:
		return h.loadPieces(p, comes)
	case !comes:
	case p.record != nil: // it began anew
		p.large = nil
	case p.large.in.err != nil:
		return p.large.in.err
	}

	switch {
	case p.encoded != "":
		return p.decode()
	case p.kind == nil || p.record == nil || p.record.Codec != handoff.CodecMsgpack:
		return nil
	}

	return h.build(p, false)
}

// loadPieces is load for a record whose entries came before it, or else are packed in it. If it
// fails, the record is self-contained unless p.large remains.
func (h *Host) loadPieces(p *process, came bool) error {
	if !came {
		if p.kind == nil {
			return nil
		}

		p.large = &large{in: &inbound{}}
		h.mergePacked(p, p.large.in, p.record)
	}

	err := p.large.in.err
	if err == nil {
		err = h.build(p, true)
	}

	switch {
	case err == nil:
	case !came:
		p.large = nil
	default:
		if partial := h.keepWhole(p); partial != nil {
			return partial
		}
	}

	return err
}

// wait leaves the state in a record encoded, until somebody needs it. It reports false
// if only decoding shows whether this release can read it.
func (p *process) wait(r *handoff.Record) bool {
	if p.kind == nil || !p.kind.lazy || p.large != nil || r.Codec != handoff.CodecMsgpack || len(r.Piece)+len(r.Ext) > 0 {
		return false
	}

	if len(r.State) > handoff.MaxRecord { // deferring would copy it twice more
		return false
	}

	s := p.kind.State
	if v := schema.Version(r.Schema); v != s.Head() || s.Check(v, r.Fingerprint) != nil || !s.Reads(r.State) {
		return false
	}

	p.encoded, p.record = string(r.State), nil
	p.carry(r.Residue, r)

	return true
}

// decode makes the state of a process that waited for that.
func (p *process) decode() error {
	m := encodeBuffers.Get().(*encodeBuffer)
	defer m.free()

	m.state = append(m.state[:0], p.encoded...)

	state, err := p.kind.State.Decode(m.state)
	if err != nil {
		return fmt.Errorf("its record: %w", err)
	}

	p.state, p.encoded = state, ""

	return nil
}

// carry keeps what came with a state and goes on with it.
func (p *process) carry(residue []byte, r *handoff.Record) {
	if p.carried = nil; len(residue)+len(r.Outbox)+len(r.Ext) > 0 {
		p.carried = &handoff.Record{Residue: residue, Outbox: r.Outbox, Ext: r.Ext}
	}
}

// build makes the state of a process from its record and, if they came before it,
// from its pieces.
func (h *Host) build(p *process, comes bool) error {
	r, residue := p.record, schema.Residue(p.record.Residue)
	_, sample := r.Ext[extSample]

	share := schema.Everything
	if comes || sample {
		share = schema.Ordinary
	}

	state, err := h.decodeState(p, r, &schema.Ctx{Process: p.addr.Key, Residue: &residue, Share: share})
	var foreign map[string][]byte

	if err == nil && comes {
		foreign = p.large.in.foreign
		err = h.assemble(p, state, r)
	}

	if err == nil {
		err = p.unpackTimers(r)
	}

	if err != nil {
		return err
	}

	p.state, p.record = state, nil
	p.carry(residue, r)

	if p.large = nil; comes && len(foreign) > 0 {
		p.large = &large{foreign: foreign}
	}

	return nil
}

func (*Host) decodeState(p *process, r *handoff.Record, c *schema.Ctx) (any, error) {
	s, v := p.kind.State, schema.Version(r.Schema)
	if err := s.Check(v, r.Fingerprint); err != nil {
		return nil, fmt.Errorf("its record: %w", err)
	}

	state, err := s.DecodeFrom(c, r.State, v)
	if err != nil {
		return nil, fmt.Errorf("its record: %w", err)
	}

	return state, nil
}

// adopt takes over a record, its timers at once and its state later.
func (h *Host) adopt(p *process, r *handoff.Record) {
	defer h.suspect(p) // when it has its timers
	defer h.DeadLetters.update(p)

	attachZones(r, nil)

	p.encoded = ""

	if r.Poisoned() {
		p.poison(string(r.Ext[extPoisoned]))
	}

	if p.record = r; len(r.Outbox) > 0 {
		r.Outbox = slices.Clip(r.Outbox) // the record may be another's, too
		h.notifyOutbox(p)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.timers = nil; p.dropped || len(r.Timers) == 0 {
		return
	}

	now := h.now()
	p.timers = make(map[string]*timer, len(r.Timers))

	for _, t := range r.Timers {
		x := &timer{p: p, id: t.ID, due: now + max(t.Remaining, 0), body: t.Body, index: -1}
		p.timers[t.ID] = x
		h.timers.arm(x)
	}
}

// activate makes a process from a record that a source sent.
func (h *Host) activate(p *process, e *handoff.Effect) handoff.Activated {
	h.inherit(p, e)

	if e.Record.Bytes == nil {
		return h.reactivate(p, e)
	}

	r, err := e.Record.Take(h.now())
	if err != nil {
		return handoff.Activated{Process: p.addr, Turn: e.Turn, Failed: err.Error()}
	}

	e.Record.Opened = nil
	_, unread := r.Ext[extUnread]
	delete(r.Ext, extUnread)

	p.kept = unread && p.kind != nil && p.kind.layout != nil // the source may have no state to apply changed entries to
	h.adopt(p, r)

	if !p.wait(p.record) { // which may have notes about its risks by now
		err = h.load(p)
		h.noteParked(p)
	}

	if p.record == nil && p.carried == nil && p.large == nil && len(r.State) > len(e.Record.Bytes)/2 {
		handoff.FreeRecord(e.Record.Bytes) // they were shared with the encoded state alone
	}

	res := handoff.Activated{
		Process: p.addr, Turn: e.Turn, Unread: unread, Exists: r.Exists(), Lost: r.Codec == handoff.CodecLost,
	}
	if err != nil {
		res.Failed = err.Error()
	}

	if r.Poisoned() {
		res.Exists, res.Lost = true, false
	}

	if p.record != r {
		r.Free()
	}

	return res
}
