package host

import (
	"sync"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// An inbound holds what has arrived for a process until it is opened: a record, or chunks and
// deltas, which one worker at a time passes to the assembler.
type inbound struct {
	record    handoff.Sealed   // superseded by any record of the assembler
	assembler *image.Assembler // nil if there is only the record

	mu    sync.Mutex // guards the fields below
	queue []inboundItem
	bytes int           // total size of the queue
	busy  chan struct{} // closed when the worker has ended; nil if there is none
}

// An inboundItem is a chunk, or the record after a turn on another node.
type inboundItem struct {
	record  handoff.Sealed
	chunk   bool
	awaited bool // a session waits for the outcome
}

// Deltas are merged lazily, since most are never needed. These limits are in bytes.
const (
	maxQueued     = 1 << 20  // per process
	maxQueuedNode = 16 << 20 // per node; above it, each record is merged as it arrives
)

// receive queues a chunk or delta. The lock of the shard is held.
func (h *Host) receive(p *process, e *handoff.Effect, v *view.View) {
	if p.in == nil {
		p.in = &inbound{}
	}

	in, item := p.in, inboundItem{e.Record, e.Kind == handoff.EffectPiece, e.Session != 0}
	if in.assembler == nil {
		in.assembler = h.images.Assembler(&p.Content)
	}

	in.mu.Lock()
	defer in.mu.Unlock()

	size := len(item.record.Bytes)

	if !item.chunk && in.record.Bytes != nil { // the process left before its record was parsed; the delta needs that base
		in.queue = append(in.queue, inboundItem{record: in.record})
		size += len(in.record.Bytes)
		in.record = handoff.Sealed{}
	}

	in.queue = append(in.queue, item)
	in.bytes += size
	queued := h.queued.Add(int64(size))
	h.inbounds.Store(p, in)

	if in.busy == nil && (item.chunk || in.bytes > maxQueued || queued > maxQueuedNode) {
		in.busy = make(chan struct{})
		h.start(p, e, v)
	}
}

// open moves what has arrived for a process into its content, without decoding the state.
func (h *Host) open(p *process) error {
	in := p.in
	if in == nil {
		return nil
	}

	defer h.resendable.setUnopened(p, false)

	if in.assembler != nil {
		h.awaitMerged(p, in)

		if root := in.assembler.Root(); root.Bytes != nil {
			in.record = root
		}
	}

	if in.record.Bytes != nil {
		r, err := in.record.Record(h.now())
		if err != nil {
			return err
		}

		h.adopt(p, &r)
	}

	p.in = nil

	return nil
}

// awaitMerged returns when the queue is empty and no worker uses the assembler.
func (h *Host) awaitMerged(p *process, in *inbound) {
	in.mu.Lock()

	busy := in.busy
	if busy == nil {
		in.busy = make(chan struct{})
	}

	in.mu.Unlock()

	if busy == nil {
		h.merge(p, in)
	} else {
		<-busy
	}
}

// merge empties the queue into the assembler.
func (h *Host) merge(p *process, in *inbound) {
	for item, ok := h.pop(p, in); ok; item, ok = h.pop(p, in) {
		a := in.assembler

		if item.chunk {
			a.AddChunks(item.record.Bytes)
		} else {
			a.AddRecord(item.record)
		}

		if item.chunk && item.awaited { // chunks that no session awaits are in a checkpoint's memory
			handoff.FreePiece(item.record.Bytes)
		}

		if item.awaited || a.Failed() {
			h.driver.Taken(p.shard, p.Addr, errorText(a.Err()))
		}
	}
}

// pop takes the next item. If there is none, it marks the merging worker as ended.
func (h *Host) pop(p *process, in *inbound) (inboundItem, bool) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if len(in.queue) == 0 {
		h.inbounds.Delete(p)
		close(in.busy)
		in.busy = nil

		return inboundItem{}, false
	}

	item := in.queue[0]
	in.queue[0] = inboundItem{}
	in.queue = in.queue[1:]
	in.bytes -= len(item.record.Bytes)
	h.queued.Add(-int64(len(item.record.Bytes)))

	return item, true
}

// abandon empties the queue of a process that is gone.
func (h *Host) abandon(p *process) {
	if h.queued.Load() == 0 {
		return // the common case
	}

	queued, ok := h.inbounds.LoadAndDelete(p)
	if !ok {
		return
	}

	in := queued.(*inbound)

	in.mu.Lock()
	defer in.mu.Unlock()

	h.queued.Add(-int64(in.bytes))
	in.queue, in.bytes = nil, 0
}

// idle reports whether no worker is merging.
func (in *inbound) idle() bool {
	in.mu.Lock()
	defer in.mu.Unlock()

	return in.busy == nil
}

// errorText returns the text of err, or "" for nil, which the driver takes as success.
func errorText(err error) string {
	if err == nil {
		return ""
	}

	return err.Error()
}
