package host

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// maxHold is how long a process that changes faster than it is copied waits for the target to apply its chunks.
const maxHold = 50 * time.Millisecond

// advance takes one step in the copy of a frozen process. It returns the record if the process is
// ready for the cutover. Otherwise the record has no bytes, and the process has been thawed.
func (h *Host) advance(p *process, o *image.Copy, e *handoff.Effect, maxPause time.Duration) (none handoff.Sealed, _ error) {
	if o.Throttled {
		moves, err := h.catchUp(p, o, e, maxPause)
		if err != nil {
			return none, err
		}

		if !moves {
			h.thaw(p, e)

			return none, nil
		}
	}

	if _, small := o.Backlog(); small {
		chunks, err := o.WriteForeign()
		if err != nil {
			return none, err
		}

		if len(chunks) > 0 {
			h.thaw(p, e)
			h.driver.Pieces(p.shard, p.Addr, e.Session, chunks, true)

			return none, nil
		}
	}

	piece, last, err := o.Next()
	if err != nil {
		return none, err
	}

	if last {
		env, _ := h.envelope(p, envelopeOf(e)) // cannot fail: the same call has succeeded in freeze

		final, err := o.Finish(&p.Content, piece, env)
		if len(final.Chunks) > 0 {
			h.thaw(p, e)
			h.driver.Pieces(p.shard, p.Addr, e.Session, final.Chunks, false)
		}

		return final.Root, err
	}

	_, small := o.Backlog()

	if !o.Throttled {
		h.thaw(p, e) // turns may run during the encoding: piece shares nothing that they modify
	}

	chunks, err := o.Write(piece)
	if o.Throttled {
		h.thaw(p, e)
	}

	if err != nil {
		h.driver.Unfit(p.shard, p.Addr, e.Session, err.Error())
	} else {
		h.driver.Pieces(p.shard, p.Addr, e.Session, chunks, small)
	}

	return none, nil
}

// thaw ends a freeze without a record, so that turns may run again.
func (h *Host) thaw(p *process, e *handoff.Effect) {
	h.driver.Frozen(p.shard, []handoff.Frozen{{Process: p.Addr, Turn: e.Turn}})
}

// catchUp keeps a fast-changing process frozen until the target has its earlier chunks or, with o.Stopped, until
// few enough entries remain for the cutover. It reports false if the session no longer moves the process.
func (h *Host) catchUp(p *process, o *image.Copy, e *handoff.Effect, maxPause time.Duration) (moves bool, err error) {
	if !o.Stopped {
		return h.driver.Landed(p.shard, p.Addr, e.Session, maxHold, handoff.WritesThrottled), nil
	}

	changed, _ := o.Backlog()
	if pause := o.Duration(changed); maxPause > 0 && pause > maxPause {
		return true, fmt.Errorf("its entries change faster than they can be sent: the pause would be %v, but the limit is %v",
			pause.Round(time.Millisecond), maxPause)
	}

	for ; !o.Fits(changed); changed, _ = o.Backlog() {
		if !h.driver.Landed(p.shard, p.Addr, e.Session, maxHold, handoff.WritesStopped) {
			return false, nil
		}

		piece, err := o.Take()
		if err != nil {
			return true, err
		}

		chunks, err := o.Write(piece)
		if err != nil {
			return true, err
		}

		h.driver.Pieces(p.shard, p.Addr, e.Session, chunks, false)
	}

	return true, nil
}
