package host

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// A timer or sent message that fails during a [Trial] is kept as a pending retry that is due, and whose note names the release.
// That release does not run it again. Any other does.

// A keepNote is the end of the [retryNote] of a kept timer. It is part of the record format.
type keepNote struct {
	release string
	wait    time.Duration // from a periodic timer's failed tick to its next
	reason  string        // see [Host.giveUp]
}

func (n keepNote) appendTo(note []byte) []byte {
	if n.release == "" {
		return note
	}

	return fmt.Appendf(note, " %q %d %q", n.release, int64(n.wait), n.reason)
}

// parseKeepNote returns the zero value for an ordinary or damaged note, whose timer runs.
func parseKeepNote(note []byte) (n keepNote) {
	if i := bytes.IndexByte(note, '"'); i >= 0 {
		if _, err := fmt.Sscanf(string(note[i:]), "%q %d %q", &n.release, &n.wait, &n.reason); err == nil {
			return n
		}
	}

	return keepNote{}
}

// keeps reports whether any release has kept a timer.
func (p *process) keeps(id string) bool { return bytes.IndexByte(p.Notes()[extRetry+id], '"') >= 0 }

// keptHere returns the note of a timer that this release has kept.
func (h *Host) keptHere(p *process, id string) (_ keepNote, own bool) {
	if len(p.Notes()) == 0 {
		return keepNote{}, false // the common case
	}

	if n := parseKeepNote(p.Notes()[extRetry+id]); n.release != "" && n.release == h.Release {
		return n, true
	}

	return keepNote{}, false
}

// Without limits, a service whose handlers fail on purpose would fill its memory in a long bake.
const (
	maxKeptBytes = 32 << 20 // on one node in one trial; the limits of held messages apply to each process
	keptOverhead = 256      // the bytes of a timer and its note
	manyKept     = 64       // from this number on, kept timers take noticeable time to encode in each write
)

// mayKeep reports whether the release is on trial, the former one can take a failed message of p, and there is room for it.
func (h *Host) mayKeep(p *process, body handoff.Body) bool {
	t := h.trial.Load()
	if t == nil {
		return false
	}

	_, kept := p.backlogs()

	return !kept.full() && t.keptBytes.Load() < maxKeptBytes && t.formerTakes(p, body)
}

// formerTakes reports whether the former release can take p with a timer for a message. A timer that does not convert would keep
// the whole process from its mirror, and one without a handler would wait for ever.
func (t *Trial) formerTakes(p *process, body handoff.Body) bool {
	heads, prefix := t.Heads(), p.Addr.Kind+"."
	head, defined := heads[prefix+body.Name]

	if heads != nil && !defined {
		for name := range heads {
			if strings.HasPrefix(name, prefix) {
				return false
			}
		}

		return true // it lacks the kind, and parks the process unread
	}

	m := p.kind.Handlers[body.Name]
	if m == nil || m.Message == nil {
		return true
	}

	if !defined {
		head = m.Message.Manifest().Oldest
	}

	return m.Message.Downgrade(&body, head) == nil
}

// keepsMany reports whether a trial slows the turns of p, which is no fault of the release.
func (h *Host) keepsMany(p *process) bool {
	if h.trial.Load() == nil || len(p.Notes()) < manyKept {
		return false
	}

	_, kept := p.backlogs()

	return kept.count >= manyKept
}

// keep sets a failed timer or message again, for another release. The lock of p is held.
func (h *Host) keep(p *process, f firing, reason string) {
	if p.dropped {
		return
	}

	t := &timer{id: f.id, due: f.due, body: f.ownBody()}
	note := retryNote{late: f.note.late, kept: keepNote{release: h.Release, reason: wire.Clip(reason, MaxDeadReason)}}

	if next := p.timers[f.id]; next != nil && f.period > 0 {
		note.kept.wait = time.Duration(next.due - t.due)
	} else if trial := h.trial.Load(); trial != nil {
		trial.keptBytes.Add(int64(keptOverhead + len(t.body.Bytes) + len(note.kept.reason)))
	}

	p.setRetryNote(t.id, note)
	h.putTimer(p, t)
}

// settleKept makes the dead letter that a trial has put off for a timer that will not fire, and reports whether there was one.
// The lock of p is held.
func (h *Host) settleKept(p *process, t *timer) bool {
	reason := parseKeepNote(p.Notes()[extRetry+t.id]).reason
	if reason != "" {
		h.settleFailure(p, t, reason)
	}

	return reason != ""
}

// runKept is the turn of a timer that this release has kept. It reports false if the handler is to run.
func (h *Host) runKept(p *process, id string) (_ handoff.Ran, kept bool) {
	note, own := h.keptHere(p, id)
	if !own {
		return handoff.Ran{}, false
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	switch t := p.timers[id]; {
	case t == nil, t.abandoned != nil:
		return handoff.Ran{}, false
	case note.wait > 0 && t.due+int64(note.wait) <= h.now():
		return handoff.Ran{}, false
	case note.wait > 0 && h.trial.Load() == nil:
		p.DeleteNote(extRetry + id)
		h.putTimer(p, &timer{id: id, due: t.due + int64(note.wait), body: t.body})

		return handoff.Ran{Exists: p.Remains()}, true
	case note.wait > 0:
		h.schedule(p, nil, id, t.due+int64(note.wait))
	case h.trial.Load() == nil:
		delete(p.timers, id)
		p.deleteTimerNotes(id)
		h.settleFailure(p, t, note.reason)

		return handoff.Ran{Exists: p.Remains()}, true
	}

	p.timers[id].kept = true

	return noop(), true
}

// awaitResend reports whether a sent message whose handler has panicked is to be sent again, so that [Host.keepPanicked] gets
// it. The turn that panicked cannot keep it, because that turn is neither mirrored nor stored.
func (h *Host) awaitResend(p *process, req *handoff.Request, err error) bool {
	t := h.trial.Load()
	if t == nil || req.Want != WantNothing || !h.mayKeep(p, req.Body) {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	t.panicked[req.Client] = wire.Clip(err.Error(), MaxDeadReason)

	return true
}

// keepPanicked keeps a sent message whose handler has panicked before, and reports whether req is one.
func (h *Host) keepPanicked(p *process, req *handoff.Request) bool {
	t := h.trial.Load()
	if t == nil || req.Want != WantNothing {
		return false
	}

	t.mu.Lock()
	reason, found := t.panicked[req.Client]
	delete(t.panicked, req.Client)
	t.mu.Unlock()

	if found {
		h.giveUp(p, firing{timer: h.heldMessage(req)}, reason, false)
	}

	return found
}
