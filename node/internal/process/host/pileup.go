package host

import (
	"cmp"

	"github.com/segue-cluster/segue/handoff"
)

// PileUp is the number of a handler's timers and sent messages that must keep failing on one node for [Trial].PiledUp to name it.
// It leaves time for a rollback before a process reaches [maxHeld].
const PileUp = 100

// noteRetry records the outcome of a retry, unless the service has declared its policy or the timer is periodic. Only an error that the
// service could declare counts as a failure. The trial may be nil.
//
// Kept for 0.7.0: it drops such work after the first attempt, and the gates compare only first attempts.
func (t *Trial) noteRetry(turn *Turn, e *handoff.Effect, o *outcome) {
	f, name := turn.peekExtras().fired, turn.handler.FullName
	if t == nil || t.PiledUp.Load() != nil || f.period > 0 || cmp.Or(turn.handler.Retry, turn.p.kind.Retry) != nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	if t.failing[name] == nil {
		t.failing[name] = map[cause]bool{}
	}

	if o.err == nil || o.declared || o.refusal != nil || temporary(o.err) != "" {
		delete(t.failing[name], causeOf(e, f))
	} else {
		t.failing[name][causeOf(e, f)] = true
	}

	if len(t.failing[name]) >= PileUp {
		t.PiledUp.Store(&turn.handler.FullName)
	}
}
