package host

import (
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// move gives a batch of leaving or arriving processes to one worker.
func (h *Host) move(list []handoff.Effect, v *view.View) {
	t := h.work.task()
	t.to = h.peerOf(v)
	t.pause = v.MaxPause
	t.whole = v.Process.Kind == ""

	for i := range list {
		e := &list[i]
		if e.Kind == handoff.EffectActivate {
			p := h.arrived(e)
			h.resumeIdle(p, e.Idle)
			t.add(p, e)
		} else {
			t.add(h.proc(e), e)
		}
	}

	if list[0].Kind == handoff.EffectActivate {
		h.resendable.unopened.Add(1)
	}

	h.submit(t)
}

const (
	batchBytes = 256 << 10            // size of records at which a batch ends
	batchTime  = 2 * time.Millisecond // encoding time at which a batch ends
)

// freezeAll encodes processes for the other end of the session, up to the limits of a batch.
func (h *Host) freezeAll(t *task) {
	size, began := 0, h.now()

	for first := t.at; t.at < len(t.works); t.at++ {
		p, e := t.works[t.at].p, &t.works[t.at].effect

		if t.at > first && (size >= batchBytes || h.now()-began > int64(batchTime)) {
			t.frozen = append(t.frozen, handoff.Frozen{Process: p.Addr, Turn: e.Turn, Left: true})

			continue
		}

		record, err := h.freeze(p, e, t)
		if err != nil {
			t.frozen = append(t.frozen, handoff.Frozen{Process: p.Addr, Turn: e.Turn, Failed: err.Error()})
		} else if record.Bytes != nil {
			t.frozen = append(t.frozen, handoff.Frozen{Process: p.Addr, Turn: e.Turn, Record: record})
			size += len(record.Bytes)
		}
	}

	h.driver.Frozen(t.works[0].p.shard, t.frozen)
}

// envelopeOf returns the envelope of a process that leaves this node, without its timers.
func envelopeOf(e *handoff.Effect) image.Envelope {
	return image.Envelope{Ver: e.Ver, Table: e.Table, Lost: e.Lost, Unread: e.Unread, Trim: true}
}

// freeze encodes a process for the other end of the session. The record has no bytes if the process is large, and
// has resumed its turns after sending only some of its chunks.
func (h *Host) freeze(p *process, e *handoff.Effect, t *task) (record handoff.Sealed, _ error) {
	to := h.images.Peer(t.to)
	e.Unread = e.Unread || (t.whole && h.unreadable(p)) // a parked process never holds its shard back

	env, err := h.envelope(p, envelopeOf(e))
	if err != nil {
		return record, err
	}

	var live *image.Copy
	if !e.Unread && !e.Lost {
		live = h.images.Copy(&p.Content, to, e.Session)
	}

	switch {
	case e.Unread:
		record, err = h.sealParked(p, to, envelopeOf(e))
	case live != nil:
		record, err = h.advance(p, live, e, t.pause)
	default:
		record, err = h.images.EncodeRecord(&p.Content, to, env)
	}

	return record, err
}

// activate builds a process from the record that a source sent or, without one, from the local copy.
func (h *Host) activate(p *process, e *handoff.Effect) handoff.Activated {
	res := handoff.Activated{Process: p.Addr, Turn: e.Turn}
	h.inherit(p, e)

	if e.Record.Bytes == nil {
		res.Failed = h.loadArrived(p)
		res.Exists = p.Remains()
		h.notifyOutbox(p)

		return res
	}

	r, err := e.Record.Take(h.now())
	if err != nil {
		res.Failed = err.Error()

		return res
	}

	e.Record.Opened = nil
	res.Unread, res.Exists = h.Holding() || image.Unread(r), r.Exists() || r.Poisoned()
	res.Lost = r.Codec == handoff.CodecLost && !res.Exists
	p.opaque = res.Unread && p.HasContainers() // no deltas: a source that had parked it cannot apply them
	h.adopt(p, r)

	if !p.Defer() {
		res.Failed = h.loadArrived(p)
	}

	p.Recycle(r, e.Record.Bytes)

	return res
}

// activateAll makes processes from the records that a source sent.
func (h *Host) activateAll(t *task) {
	for ; t.at < len(t.works); t.at++ {
		t.activated = append(t.activated, h.activate(t.works[t.at].p, &t.works[t.at].effect))
	}

	h.resendable.unopened.Add(-1)
	h.driver.Activated(t.works[0].p.shard, t.activated)

	for i := range t.works {
		if p := t.works[i].p; h.awaitsArrival(p) {
			h.driver.Fire(p.shard, p.Addr, arrivalTimer)
		}
	}
}

// resumeTask continues a task after application code, such as a schema step, has called runtime.Goexit. The
// process that was being handled is reported as failed.
func (h *Host) resumeTask(t *task) {
	if t.block != nil {
		return
	}

	p, e := t.works[t.at].p, &t.works[t.at].effect
	why := p.Addr.String() + ": " + image.ErrExited.Error()

	switch e.Kind { //nolint:exhaustive // a turn reports its own failure, and the rest have no outcome to report
	case handoff.EffectFreeze:
		t.frozen = append(t.frozen, handoff.Frozen{Process: p.Addr, Turn: e.Turn, Failed: why})
	case handoff.EffectActivate:
		t.activated = append(t.activated, handoff.Activated{Process: p.Addr, Turn: e.Turn, Failed: why})
	default:
		return
	}

	t.at++
	h.work.try(t)
}
