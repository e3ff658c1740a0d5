package host

import (
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// move gives processes that leave or come together to one worker.
func (h *Host) move(list []handoff.Effect, v *handoff.View) {
	t := h.work.task()
	t.to, t.pause, t.whole = h.peerOf(v), v.MaxPause, v.Process.Kind == ""

	for i := range list {
		e := &list[i]
		if e.Kind == handoff.EffectActivate {
			t.add(h.arrived(e), e)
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
	batchBytes = 256 << 10            // of records after which no other process is encoded in a batch
	batchTime  = 2 * time.Millisecond // the same for the time that it takes
)

// freezeAll encodes processes for the other end of the session. What would make the
// others wait for long is left for later.
func (h *Host) freezeAll(t *task) {
	size, began := 0, h.now()

	for first := t.at; t.at < len(t.works); t.at++ {
		p, e := t.works[t.at].p, &t.works[t.at].effect

		if t.at > first && (size >= batchBytes || h.now()-began > int64(batchTime)) {
			t.frozen = append(t.frozen, handoff.Frozen{Process: p.addr, Turn: e.Turn, Left: true})

			continue
		}

		if f, flowing := h.freeze(p, e, t); !flowing {
			if err := h.Legacy.CheckSize(p.addr, f.Record.Bytes, t.to); err != nil {
				f.Record, f.Failed = handoff.Sealed{}, err.Error()
			}

			t.frozen = append(t.frozen, f)
			size += len(f.Record.Bytes)
		}
	}

	h.driver.Frozen(t.works[0].p.shard, t.frozen)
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
			h.driver.Fire(p.shard, p.addr, arrivalTimer)
		}
	}
}

// resumeTask does what is left of a task after a function of the service, such as a step
// between two versions, has ended the goroutine. Its process has failed.
func (h *Host) resumeTask(t *task) {
	if t.block != nil {
		return
	}

	p, e := t.works[t.at].p, &t.works[t.at].effect
	why := p.addr.String() + ": " + errExited.Error()

	switch e.Kind { //nolint:exhaustive // turns tell it themselves, and the others call no functions
	case handoff.EffectFreeze:
		t.frozen = append(t.frozen, handoff.Frozen{Process: p.addr, Turn: e.Turn, Failed: why})
	case handoff.EffectActivate:
		t.activated = append(t.activated, handoff.Activated{Process: p.addr, Turn: e.Turn, Failed: why})
	default:
		return
	}

	t.at++
	h.work.try(t)
}
