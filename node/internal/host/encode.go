package host

import (
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

const extPoisoned = handoff.ExtPoisoned

// extSample is the entry of a copy that has only some entries of a large process: no
// invariant holds for it.
const extSample = "sample"

// freeze encodes a process for the other end of the session. It reports true if the
// process is large and was told to go on, after a piece of it.
func (h *Host) freeze(p *process, e *handoff.Effect, t *task) (f handoff.Frozen, flowing bool) {
	var (
		err  error
		last *extract
	)

	if e.Unread || t.whole && h.unreadable(p) { // a parked process never holds its shard back
		e.Unread = true
		f = handoff.Frozen{Process: p.addr, Turn: e.Turn}
		if f.Record, err = h.sealParked(p, e, t.to); err != nil {
			f.Failed = err.Error()
		}

		return f, false
	}

	if o := h.outboundOf(p, e, t.to); o != nil {
		last, flowing, err = h.flow(p, o, e, t)
	}

	if flowing && err == nil {
		return f, true
	}

	f = handoff.Frozen{Process: p.addr, Turn: e.Turn}

	if err == nil {
		f.Record, err = h.sealExtract(p, t.to, e.Ver, e, last)
	}

	if err != nil {
		f.Failed = err.Error()
	}

	return f, false
}

// seal encodes a process as the other end of the session wants it. With a nil
// effect the table is left out.
func (h *Host) seal(p *process, to handoff.Peer, ver uint64, e *handoff.Effect) (handoff.Sealed, error) {
	return h.sealExtract(p, to, ver, e, nil)
}

// An extract is what goes into the record of a large process in place of its state.
type extract struct {
	state  any
	piece  []byte       // nil: state has some entries, as a sample
	before segue.Digest // of the pieces that went ahead
	ahead  [][]byte     // these: [opaquePeer] get them in the record
}

// encodeBuffer is the memory in which a record is made.
type encodeBuffer struct {
	record handoff.Record
	ctx    schema.Ctx
	state  []byte          // encoded
	table  []handoff.Entry // of record
}

var encodeBuffers = sync.Pool{New: func() any { return new(encodeBuffer) }}

const (
	maxDraft      = 2 * chunkBytes // bytes of an encoded state or piece whose memory is kept, at most
	maxDraftTable = 64             // the same for the entries of a table
)

func (m *encodeBuffer) free() {
	if cap(m.state) > maxDraft {
		m.state = nil
	}

	if cap(m.table) > maxDraftTable {
		m.table = nil
	}

	clear(m.table)
	*m = encodeBuffer{state: m.state, table: m.table[:0]}
	encodeBuffers.Put(m)
}

// encode makes the state of a process for its record, in a version: the one in which it
// waits, if it does.
func (m *encodeBuffer) encode(p *process, s schema.Mover, v schema.Version, x *extract) error {
	if p.encoded != "" {
		m.state = append(m.state[:0], p.encoded...)

		return nil
	}

	r, state, share := &m.record, p.state, schema.Everything
	if x != nil {
		state, share, r.Piece, r.Pieces = x.state, schema.Ordinary, x.piece, x.before
	}

	m.ctx = schema.Ctx{Process: p.addr.Key, Residue: (*schema.Residue)(&r.Residue), Share: share, Memory: m.state}

	b, err := s.EncodeAs(&m.ctx, state, v)
	if err == nil {
		m.state = b
	}

	return err
}

// sealExtract is seal for a part of the state, unless x is nil.
func (h *Host) sealExtract(p *process, to handoff.Peer, ver uint64, e *handoff.Effect, x *extract) (handoff.Sealed, error) {
	// What this release cannot read goes on as it came, to one that may, but never without its entries.
	if p.encoded == "" || h.Legacy.Has(to) || h.wireVersion(to, p.kind.State) != p.kind.State.Head() {
		if err := h.load(p); err != nil && (p.record == nil || p.large != nil && p.large.in != nil) {
			return handoff.Sealed{}, err
		}
	}

	m := encodeBuffers.Get().(*encodeBuffer)
	defer m.free()

	r := &m.record
	if p.carried != nil {
		*r = *p.carried
	}

	r.Ver, r.Kind = ver, p.addr.Kind

	switch {
	case p.poisoned() != "": // it has no state to go on with, and must not hold its shard back
		r.Codec, r.Outbox, r.Ext = handoff.CodecLost, p.outbox(), marked(p.notes(), extPoisoned, p.poisoned())
	case e != nil && e.Lost:
		r.Codec = handoff.CodecLost
	case p.record != nil: // parked, or not readable here
		*r = resealed(*p.record, ver)
	case p.exists():
		if e != nil && len(r.Residue) > 0 {
			r.Residue = h.TrimResidue(p.kind.State, r.Residue)
		}

		v := h.wireVersion(to, p.kind.State)
		if err := m.encode(p, h.Legacy.encoder(p.kind, to), v, x); err != nil {
			return handoff.Sealed{}, fmt.Errorf("encode %s: %w", p.addr, err)
		}

		r.Schema, r.Fingerprint = uint32(v), p.kind.State.FingerprintOf(v)
		r.Codec, r.State = handoff.CodecMsgpack, m.state
	}

	if err := errors.Join(h.sealBeside(p, to, r, e, x), h.adaptZones(to, r)); err != nil {
		return handoff.Sealed{}, err
	}

	var table []handoff.Entry
	if e != nil {
		table = h.cachedReplies(p, to, e.Table)
	}

	r.Table = m.table
	s, err := r.SealLarge(table, h.now())
	m.table = r.Table

	if err != nil {
		return handoff.Sealed{}, fmt.Errorf("%s: %w", p.addr, err)
	}

	if x != nil {
		handoff.FreePiece(x.piece) // the record has a copy
	}

	return s, nil
}

// resealed returns an undecoded record for a process that is not lost, or whose loss was accepted.
func resealed(r handoff.Record, ver uint64) handoff.Record {
	r.Ver = ver

	if r.Codec == handoff.CodecLost {
		r.Codec = handoff.CodecNone
	}

	return r
}

// sealBeside adds to a record what travels beside the state: marks and timers.
func (h *Host) sealBeside(p *process, to handoff.Peer, r *handoff.Record, e *handoff.Effect, x *extract) error {
	if e != nil && e.Unread {
		r.Ext = marked(r.Ext, extUnread, "")
	}

	if x != nil && x.piece == nil {
		r.Ext = marked(r.Ext, extSample, "")
	}

	h.sealOutbox(to, r)

	// A record that is passed on unread may already be packed.
	_, packed := r.Ext[extTimers]
	packs := !packed && (to == opaquePeer() || x != nil && e != nil && e.Unread)

	if err := h.sealTimers(p, to, r); err != nil || !packs {
		return err
	}

	var ahead [][]byte
	if x != nil {
		ahead = x.ahead
	}

	if err := pack(r, ahead); err != nil {
		return fmt.Errorf("%s: %w", p.addr, err)
	}

	return nil
}

// marked returns ext with one entry more.
func marked(ext map[string][]byte, name, value string) map[string][]byte {
	if ext = maps.Clone(ext); ext == nil {
		ext = map[string][]byte{}
	}

	ext[name] = []byte(value)

	return ext
}

// sealTimers adds the timers to a record, their messages in a version that the
// other end knows.
func (h *Host) sealTimers(p *process, to handoff.Peer, r *handoff.Record) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r.Timers = make([]handoff.Timer, 0, len(p.timers)); len(p.timers) == 0 {
		return nil
	}

	now := h.now()

	for _, t := range p.timers {
		body := t.body

		if p.kind != nil {
			if m := p.kind.Handlers[body.Name]; m != nil && m.Message != nil {
				if err := m.Message.Downgrade(&body, h.wireVersion(to, m.Message)); err != nil {
					return fmt.Errorf("timer %q of %s: %w", t.id, p.addr, err)
				}
			}
		}

		r.Timers = append(r.Timers, handoff.Timer{ID: t.id, Remaining: max(t.due-now, 0), Body: body})
	}

	return nil
}
