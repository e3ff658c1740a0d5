package host

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A pending retry is a timer of the process whose handler failed, with a record entry (a note) that counts the
// attempts. Every release can therefore move, store and fire it. See docs/internals/processes.md#retries.

const (
	// Followed by a timer's ID, this names the record entry with its [retryNote]. It must not change.
	extRetry = "retry/"
	// This begins the ID of a timer that holds a sent message for its retry. It must not change.
	heldPrefix = "$retry/"
)

// A process that holds this many sent messages, or bytes of them, leaves further ones with their senders.
const (
	maxHeld      = 1024
	maxHeldBytes = 1 << 20
)

// retryDelay returns the delay after a number of failures.
func retryDelay(r *kind.RetryPolicy, failures int) time.Duration {
	d := min(r.MaxDelay, never)
	if doublings := failures - 1; r.Delay <= d>>doublings {
		d = r.Delay << doublings
	}

	return d - rand.N(d/5+1)
}

// A Failure is what became of a timer or sent message whose handler failed.
type Failure string

// The failures, as metric labels.
const (
	Retried      Failure = "retried"
	DeadLettered Failure = "dead_letter"
	Dropped      Failure = "dropped"
	Kept         Failure = "kept" // for a rollback; see [Trial]
)

// A retryNote describes a pending retry. It is encoded as two decimal numbers, which a [keepNote] may follow.
type retryNote struct {
	failures int
	late     time.Duration // how long after a tick of its period the timer is due
	kept     keepNote
}

// owesLetter reports whether a further failure makes a dead letter even without a policy, because another release would have.
func (n retryNote) owesLetter() bool { return n.failures > 0 || n.kept.reason != "" }

// retryNoteOf returns the zero value unless a timer is a pending retry.
func (p *process) retryNoteOf(id string) (n retryNote) {
	if note := p.Notes()[extRetry+id]; note != nil {
		_, _ = fmt.Sscan(string(note), &n.failures, &n.late) // after an error the count starts again
		n.failures = max(n.failures, 1)
		n.kept = parseKeepNote(note)

		if n.kept.release != "" {
			n.failures = 0 // the attempts of a release on trial do not count
		}
	}

	return n
}

func (p *process) setRetryNote(id string, n retryNote) {
	if n != (retryNote{}) {
		p.SetNote(extRetry+id, n.kept.appendTo(fmt.Appendf(nil, "%d %d", n.failures, int64(n.late))))
	}
}

// pruneRetryNotes deletes the notes of retries that a stored record still has, because an older version of Segue fired
// their timers. The lock of p is held.
func (p *process) pruneRetryNotes() {
	for name := range p.Notes() {
		if id, ok := strings.CutPrefix(name, extRetry); ok && p.timers[id] == nil {
			p.DeleteNote(name)
		}
	}
}

// holdsMessage reports whether t is the retry of a sent message.
func (t *timer) holdsMessage() bool { return strings.HasPrefix(t.id, heldPrefix) }

// A backlog measures some timers of a process.
type backlog struct{ count, bytes int }

func (b *backlog) add(t *timer) { b.count, b.bytes = b.count+1, b.bytes+len(t.body.Bytes) }

func (b *backlog) full() bool { return b.count >= maxHeld || b.bytes >= maxHeldBytes }

// backlogs measures the sent messages that wait for a retry, and the timers and messages that are kept for a rollback.
func (p *process) backlogs() (held, kept backlog) {
	if len(p.Notes()) == 0 {
		return held, kept
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		if p.keeps(id) {
			kept.add(t)
		} else if t.holdsMessage() {
			held.add(t)
		}
	}

	return held, kept
}

// atTimerLimit reports whether a process has no room for a timer beside those that a turn adds.
// Held messages and kept timers have limits of their own.
func (p *process) atTimerLimit(added int) bool {
	count := p.timerCount() + added
	if count < MaxTimers {
		return false
	}

	held, kept := p.backlogs()

	return count-held.count-kept.count >= MaxTimers
}

// admitRetryable returns an error for a sent message that p could not keep after a failure.
func (p *process) admitRetryable(m *kind.Handler, req *handoff.Request) error {
	if req.Want != WantNothing || p.kind.RetryOf(m) == nil {
		return nil
	}

	if held, _ := p.backlogs(); held.full() {
		return fmt.Errorf("%s holds %d failed messages of %d bytes for retries: %w", p.Addr, held.count, held.bytes, segue.ErrMailboxFull)
	}

	return p.admitDeadLetter()
}

// A firing is a timer as it was when its turn began. The zero value stands for a request.
type firing struct {
	*timer

	note   retryNote
	period time.Duration
}

// firing describes a timer. The lock of p is held.
func (p *process) firing(id string) firing {
	return firing{timer: p.timers[id], note: p.retryNoteOf(id), period: p.periodOf(id)}
}

// sinceTick returns the time since the latest tick of a periodic timer's schedule.
func (f firing) sinceTick(now int64) time.Duration {
	return (time.Duration(now-f.due) + f.note.late) % f.period
}

// retryOrDrop settles a timer or sent message whose handler has returned an error.
func (h *Host) retryOrDrop(t *Turn, m *kind.Handler, e *handoff.Effect, f firing, err error) {
	p := t.p
	policy := t.p.kind.RetryOf(m)
	note := retryNote{failures: f.note.failures + 1}
	_, replaced := t.peekExtras().set[e.Timer]
	final := t.ended || (policy == nil && h.Trial() != nil && h.tookEffect(t, err))

	if f.timer == nil {
		f.timer = h.heldMessage(e.Request)
	}

	switch {
	case replaced:
		h.countFailure(Dropped)

		return
	case policy == nil && !f.note.owesLetter():
		h.giveUp(p, f, "", final)

		return
	case policy == nil || note.failures >= policy.Attempts || t.ended:
		h.giveUp(p, f, fmt.Sprintf("attempt %d failed: %v", note.failures, err), final)

		return
	}

	wait := retryDelay(policy, note.failures)
	if f.period > 0 {
		note.late = (f.sinceTick(h.now()) + wait) % f.period
	}

	t.request(f.id, &timerRequest{after: wait, period: f.period, body: f.ownBody(), retry: note})
	h.countFailure(Retried)
}

// tookEffect reports whether a failed turn has declined on purpose, sent a message or set a timer. Only a retry policy says that
// such a handler may run again.
func (h *Host) tookEffect(t *Turn, err error) bool {
	asks := t.peekExtras()
	for _, set := range asks.set {
		if set != nil {
			return true
		}
	}

	return len(asks.sent) > 0 || h.encodeDeclared(t.p, err, "", maxErrorBytes) != nil
}

// heldMessage returns a timer, not yet set, for a sent message that has failed.
func (h *Host) heldMessage(req *handoff.Request) *timer {
	return &timer{id: OriginOf(req.Client).newTimerID(), due: h.now(), body: req.Body}
}

// ownBody returns a body that outlasts the turn. The memory of a request is reused.
func (t *timer) ownBody() handoff.Body {
	body := t.body
	body.Bytes = slices.Clone(body.Bytes)

	return body
}

// giveUp settles a timer or sent message that this release will not run again: as a dead letter with the reason or, if that is
// empty, by dropping it. On trial that is put off, unless the failure is final.
func (h *Host) giveUp(p *process, f firing, reason string, final bool) {
	keep := !final && h.mayKeep(p, f.body)

	p.mu.Lock()
	defer p.mu.Unlock()

	if f.period > 0 && p.admitDeadLetter() != nil { // failing ticks must not add dead letters without limit
		reason = ""
	}

	switch {
	case keep && f.period == 0:
		h.keep(p, f, reason)
		h.countFailure(Kept)

		return
	case keep && reason == "": // the next tick takes the place of this one, so its outcome cannot wait
		h.keep(p, f, "")
	}

	h.settleFailure(p, f.timer, reason)
}

// settleFailure makes a failed timer a dead letter, or drops it if the reason is empty. The lock of p is held.
func (h *Host) settleFailure(p *process, t *timer, reason string) {
	if reason == "" {
		h.countFailure(Dropped)
	} else {
		h.addDeadLetters(p, reason, handoff.Timer{ID: t.id, Body: t.ownBody()})
	}
}

func (h *Host) countFailure(f Failure) {
	if h.Failed != nil {
		h.Failed(f)
	}
}

// An abandonment says what becomes of a timer that cannot complete.
type abandonment struct {
	reason string // see [Host.giveUp]
	tick   bool   // only this tick of a periodic timer has failed
}

// abandonTimer rearms a timer that cannot complete, so that [Host.retireTimer] gives it up. That needs a
// new turn, because a turn that panicked or crashed is neither mirrored nor stored. The lock of p is held.
func (h *Host) abandonTimer(p *process, f firing, a abandonment) {
	h.putTimer(p, &timer{id: f.id, due: f.due, body: f.body, abandoned: &a})
	p.setRetryNote(f.id, f.note)
}

// putTimer sets a timer in place of any with its ID. The lock of p is held.
func (h *Host) putTimer(p *process, t *timer) {
	if before := p.timers[t.id]; before != nil {
		h.timers.disarm(before)
	}

	if p.timers == nil {
		p.timers = map[string]*timer{}
	}

	t.p, t.index = p, -1
	p.timers[t.id] = t
	h.timers.arm(t)
}

// timerPanicked abandons a timer whose handler has panicked, if it fires once and has a retry policy, if it holds a sent message,
// or if the release is on trial.
func (h *Host) timerPanicked(p *process, f firing, err error) {
	if f.timer == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.dropped || p.kind == nil {
		return
	}

	m := p.kind.Handlers[f.body.Name]
	retried := f.note.owesLetter() || (m != nil && p.kind.RetryOf(m) != nil)

	if f.holdsMessage() || (f.period == 0 && retried) {
		h.abandonTimer(p, f, abandonment{reason: err.Error()})
	} else if h.trial.Load() != nil {
		h.abandonTimer(p, f, abandonment{tick: f.period > 0})
	}
}

// retireTimer is the turn of a timer that was abandoned, or whose message the kind drops.
func (h *Host) retireTimer(p *process, t *timer) handoff.Ran {
	if t.abandoned == nil || !t.abandoned.tick {
		p.mu.Lock()
		p.DeleteNote(extPeriod + t.id)
		p.mu.Unlock()
	}

	if f := h.consume(p, t.id); t.abandoned != nil && f.timer != nil {
		h.giveUp(p, f, t.abandoned.reason, false)
	}

	return handoff.Ran{Exists: p.Remains()}
}

// clearTimers removes all timers of a process that ends or is reset. Held messages become dead
// letters, since their senders have forgotten them. The lock of p is held.
func (h *Host) clearTimers(p *process) {
	var held []handoff.Timer

	for id, t := range p.timers {
		switch _, own := h.keptHere(p, id); {
		case h.settleKept(p, t):
		case own && p.periodOf(id) == 0:
			h.countFailure(Dropped)
		case t.holdsMessage():
			held = append(held, handoff.Timer{ID: id, Body: t.body})
		}

		h.timers.disarm(t)
		p.deleteTimerNotes(id)
	}

	p.timers = nil

	if len(held) > 0 {
		h.addDeadLetters(p, "the process ended or was reset before the message was retried", held...)
	}
}

// addDeadLetters turns timers into dead letters that are addressed to their process. They get new IDs,
// because the process remembers the former ones as delivered. The lock of p is held.
func (h *Host) addDeadLetters(p *process, reason string, timers ...handoff.Timer) {
	letters, err := image.DecodeDeadLetters(p.DeadLetters())

	for _, t := range timers {
		letters = append(letters, DeadLetter{
			ID: OriginOfTimer(t.ID).NewID(), At: time.Now().UnixMilli(),
			Reason: wire.Clip(reason, MaxDeadReason), To: p.Addr.String(), Body: t.Body,
		})
	}

	var encoded []byte
	if err == nil {
		encoded, err = wire.AppendState(nil, letters)
	}

	if err != nil {
		h.log.Error("failed to store a dead letter", "process", p.Addr.String(), "reason", reason, "err", err)
		h.countFailure(Dropped)

		return
	}

	p.SetDeadLetters(encoded)
	h.DeadLetters.set(p, &p.indexed, encoded)

	for _, t := range timers {
		h.log.Error("message failed permanently; keeping it as a dead letter",
			"process", p.Addr.String(), "message", t.Body.Name, "err", reason)
		h.countFailure(DeadLettered)
	}
}

// admitDeadLetter returns an error if p must not take on work that can end as a dead letter.
func (p *process) admitDeadLetter() error {
	if n := len(p.DeadLetters()); n >= MaxDeadLetterBytes {
		return fmt.Errorf(`%s holds %d bytes of dead letters; retry or discard them with "segue dead-letters": %w`,
			p.Addr, n, segue.ErrMailboxFull)
	}

	return nil
}
