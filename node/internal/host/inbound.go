package host

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// inbound puts the state of a process together that comes in pieces, or changes at
// another node. One worker at a time does that, in the order in which things came.
type inbound struct {
	mu    sync.Mutex // guards the fields below
	queue []inboundItem
	bytes int           // of the records in it
	busy  chan struct{} // closed when the worker has ended; nil: there is none

	// Those below belong to the worker.

	state   any               // has the entries; nil: there are none yet
	foreign map[string][]byte // those of containers that this release does not have
	root    handoff.Sealed    // the newest record of a process that runs elsewhere
	hash    segue.Digest      // of the pieces so far
	base    *handoff.Record   // the undecoded record on which the queue builds, if any
	err     error             // the state cannot be put together

	// After an error, the failed piece and all later ones are kept as they came. With state they
	// make up the process, unless it is incomplete.
	unmerged      [][]byte
	unmergedBytes int
	incomplete    bool
}

// inboundItem is what came for a process: a piece, or the record after a turn elsewhere.
type inboundItem struct {
	record handoff.Sealed
	piece  bool
	wanted bool // somebody waits for the outcome
}

// What a process changes elsewhere may wait, for most come back never, and most of the
// others soon.
const (
	lazyBytes = 1 << 20  // that may wait of one process
	lazyMost  = 16 << 20 // and of all of a node; above that each record is taken in as it comes
)

// maxUnmerged is the size of one process's unmerged pieces at which a mirror gives up its shard.
const maxUnmerged = 64 << 20

// receive queues what an effect brings for a process. The lock of the shard is held.
func (h *Host) receive(p *process, e *handoff.Effect, v *handoff.View) {
	if p.large == nil || p.large.in == nil { // it was frozen here
		p.large = &large{in: &inbound{state: p.state, foreign: maps.Clone(p.foreign())}}

		if p.state == nil {
			p.large.in.base = p.record
		}
	}

	in := p.large.in
	n := inboundItem{e.Record, e.Kind == handoff.EffectPiece, e.Session != 0}

	in.mu.Lock()
	defer in.mu.Unlock()

	in.queue = append(in.queue, n)
	in.bytes += len(n.record.Bytes)
	waiting := h.waiting.Add(int64(len(n.record.Bytes)))
	h.inbounds.Store(p, in)

	if in.busy == nil && (n.piece || in.bytes > lazyBytes || waiting > lazyMost) {
		in.busy = make(chan struct{})
		h.start(p, e, v, segue.Token{})
	}
}

// takeAll returns when all that came is taken in.
func (h *Host) takeAll(p *process, in *inbound) {
	in.mu.Lock()

	busy := in.busy
	if busy == nil {
		in.busy = make(chan struct{})
	}

	in.mu.Unlock()

	if busy == nil {
		h.takeIn(p, in)
	} else {
		<-busy
	}
}

// takeIn works on the queue until it is empty.
func (h *Host) takeIn(p *process, in *inbound) {
	for {
		n, ok := h.pop(p, in)
		if !ok {
			return
		}

		h.waiting.Add(-int64(len(n.record.Bytes)))

		h.takeOne(p, in, &n)

		if n.wanted || in.incomplete || in.unmergedBytes > maxUnmerged {
			why := ""
			if in.err != nil {
				why = in.err.Error()
			}

			h.driver.Taken(p.shard, p.addr, why)
		}
	}
}

// abandon forgets what waits for a process that is gone.
func (h *Host) abandon(p *process) {
	if h.waiting.Load() == 0 {
		return // nearly always
	}

	waiting, ok := h.inbounds.LoadAndDelete(p)
	if !ok {
		return
	}

	in := waiting.(*inbound)

	in.mu.Lock()
	defer in.mu.Unlock()

	h.waiting.Add(-int64(in.bytes))
	in.queue, in.bytes = nil, 0
}

// pop takes the next of what waits for a process off the queue.
func (h *Host) pop(p *process, in *inbound) (inboundItem, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if len(in.queue) == 0 {
		h.inbounds.Delete(p)
		close(in.busy)
		in.busy = nil

		return inboundItem{}, false
	}

	n := in.queue[0]
	in.queue[0] = inboundItem{}
	in.queue = in.queue[1:]
	in.bytes -= len(n.record.Bytes)

	return n, true
}

func (h *Host) takeOne(p *process, in *inbound, n *inboundItem) {
	if n.piece {
		h.mergeAhead(p, in, n.record.Bytes)

		if n.wanted { // others are of a checkpoint
			handoff.FreePiece(n.record.Bytes)
		}

		return
	}

	if in.base != nil {
		h.mergeRecord(p, in, in.base)
		in.base = nil
	}

	in.root = n.record

	r, err := n.record.Record(h.now())
	if err != nil {
		in.reject(fmt.Errorf("its record: %w", err))

		return
	}

	h.mergeRecord(p, in, &r)
}

// mergeRecord puts the entries of a record over those that are there, or in their place if it is whole.
func (h *Host) mergeRecord(p *process, in *inbound, r *handoff.Record) {
	if len(r.Piece) == 0 {
		whole, err := wholeChunk(r)
		if err != nil {
			in.reject(err)

			return
		}

		h.merge(p, in, whole, false)

		return
	}

	h.mergePacked(p, in, r)

	if r.Pieces != (segue.Digest{}) && r.Pieces != in.hash {
		in.reject(errChunks)
	}

	h.merge(p, in, r.Piece, true)
}

// wholeChunk returns the state of a record without pieces as a piece on which deltas can build.
func wholeChunk(r *handoff.Record) ([]byte, error) {
	return wire.AppendState(nil, &wireChunk{
		First: true, Whole: true, Schema: r.Schema, Fingerprint: r.Fingerprint, State: r.State, Residue: r.Residue,
	})
}

// mergePacked merges the pieces that [pack] put into a record.
func (h *Host) mergePacked(p *process, in *inbound, r *handoff.Record) {
	var pieces [][]byte
	if err := unpack(r, extPieces, &pieces); err != nil {
		in.reject(err)
	}

	h.mergeAhead(p, in, pieces...)
}

// mergeAhead merges pieces that precede a record.
func (h *Host) mergeAhead(p *process, in *inbound, pieces ...[]byte) {
	for _, b := range pieces {
		h.merge(p, in, b, false)
		in.hash = handoff.ChainPiece(in.hash, b)
	}
}

// merge puts an encoded piece over the entries that are there, and retains none of its memory.
// The piece of a record needs a base: earlier pieces or a state, unless it is the first.
func (h *Host) merge(p *process, in *inbound, b []byte, needsBase bool) {
	var w wireChunk

	switch err := wire.UnmarshalShared(b, &w, wire.TransferLimits()); {
	case err != nil:
		in.reject(fmt.Errorf("a piece: %w", err))
	case w.First:
		in.state, in.hash, in.foreign, in.base = nil, segue.Digest{}, nil, nil
		in.err, in.unmerged, in.unmergedBytes, in.incomplete = nil, nil, 0, false
	case needsBase && in.state == nil && in.err == nil:
		in.reject(errNoBase)
	}

	if in.err == nil {
		in.err = h.decodeChunk(p, in, &w)
	}

	if in.err == nil || in.incomplete {
		return
	}

	if w.First {
		in.state = nil
	}

	in.unmerged = append(in.unmerged, bytes.Clone(b))
	in.unmergedBytes += len(b)
}

// reject notes that a part of the state is missing.
func (in *inbound) reject(err error) {
	in.err, in.unmerged, in.unmergedBytes, in.incomplete = err, nil, 0, true
}

var (
	errChunks = errors.New("the received chunks differ from those that were sent")
	errNoBase = errors.New("its record has only the entries that one turn changed, and the others are missing")
)

// assemble gives a state the entries that came in pieces.
func (h *Host) assemble(p *process, state any, r *handoff.Record) error {
	in := p.large.in

	if in.root.Bytes == nil { // it was sent here
		if in.hash != r.Pieces {
			in.reject(errChunks)
		}

		h.merge(p, in, r.Piece, true)
	}

	if in.err != nil {
		return in.err
	}

	p.kind.layout.Adopt(state, in.state)

	if err := schema.Rebuild(p.kind.State, state); err != nil {
		return err
	}

	return p.kind.State.Valid(state)
}
