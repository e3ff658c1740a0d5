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
// attempts. Every release can therefore move, store and fire it. See docs/design/processes.md#retries.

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
)

// A retryNote describes a pending retry. It is encoded as two decimal numbers.
type retryNote struct {
	failures int
	late     time.Duration // how long after a tick of its period the timer is due
}

// retryNoteOf returns the zero value unless a timer is a pending retry.
func (p *process) retryNoteOf(id string) (n retryNote) {
	if note := p.Notes()[extRetry+id]; note != nil {
		_, _ = fmt.Sscan(string(note), &n.failures, &n.late) // after an error the count starts again
		n.failures = max(n.failures, 1)
	}

	return n
}

func (p *process) setRetryNote(id string, n retryNote) {
	if n.failures > 0 {
		p.SetNote(extRetry+id, fmt.Appendf(nil, "%d %d", n.failures, int64(n.late)))
	}
}

// pruneRetryNotes deletes the notes of retries that an older version of Segue has fired. The
// lock of p is held.
func (p *process) pruneRetryNotes() {
	for name := range p.Notes() {
		if id, ok := strings.CutPrefix(name, extRetry); ok && p.timers[id] == nil {
			p.DeleteNote(name)
		}
	}
}

// holdsMessage reports whether t is the retry of a sent message.
func (t *timer) holdsMessage() bool { return strings.HasPrefix(t.id, heldPrefix) }

// heldMessages measures the sent messages that wait for a retry.
func (p *process) heldMessages() (count, bytes int) {
	if len(p.Notes()) == 0 {
		return 0, 0
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for _, t := range p.timers {
		if t.holdsMessage() {
			count, bytes = count+1, bytes+len(t.body.Bytes)
		}
	}

	return count, bytes
}

// atTimerLimit reports whether a process has no room for a timer beside those that a turn adds.
// Held messages have a limit of their own.
func (p *process) atTimerLimit(added int) bool {
	count := p.timerCount() + added
	if count < MaxTimers {
		return false
	}

	held, _ := p.heldMessages()

	return count-held >= MaxTimers
}

// admitRetryable returns an error for a sent message that p could not keep after a failure.
func (p *process) admitRetryable(m *kind.Handler, req *handoff.Request) error {
	if req.Want != WantNothing || p.kind.RetryOf(m) == nil {
		return nil
	}

	if count, bytes := p.heldMessages(); count >= maxHeld || bytes >= maxHeldBytes {
		return fmt.Errorf("%s holds %d failed messages of %d bytes for retries: %w", p.Addr, count, bytes, segue.ErrMailboxFull)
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

	id, body := e.Timer, e.Request.Body
	if f.timer != nil {
		body = f.body
	} else {
		id = OriginOf(e.Request.Client).newTimerID()
	}

	// Without a policy, only a first failure is dropped. A retry that another release set becomes a dead letter.
	if (policy == nil && f.note.failures == 0) || replaced {
		h.countFailure(Dropped)

		return
	}

	body.Bytes = slices.Clone(body.Bytes) // the memory of a request is reused

	if policy == nil || note.failures >= policy.Attempts || t.ended {
		p.mu.Lock()
		defer p.mu.Unlock()

		if f.period > 0 && p.admitDeadLetter() != nil { // failing ticks must not add dead letters without limit
			h.countFailure(Dropped)
		} else {
			h.addDeadLetters(p, fmt.Sprintf("attempt %d failed: %v", note.failures, err), handoff.Timer{ID: id, Body: body})
		}

		return
	}

	wait := retryDelay(policy, note.failures)
	if f.period > 0 {
		note.late = (f.sinceTick(h.now()) + wait) % f.period
	}

	t.request(id, &timerRequest{after: wait, period: f.period, body: body, retry: note})
	h.countFailure(Retried)
}

func (h *Host) countFailure(f Failure) {
	if h.Failed != nil {
		h.Failed(f)
	}
}

// abandonTimer rearms a timer that cannot complete, so that [Host.retireTimer] makes it a dead letter. That needs a
// new turn, because a turn that panicked or crashed is neither mirrored nor stored. The lock of p is held.
func (h *Host) abandonTimer(p *process, f firing, reason string) {
	h.timers.disarm(f.timer)

	p.timers[f.id] = &timer{p: p, id: f.id, due: f.due, body: f.body, index: -1, abandoned: reason}
	p.setRetryNote(f.id, f.note)
	h.timers.arm(p.timers[f.id])
}

// timerPanicked keeps a one-shot timer whose handler has panicked, if it has a retry policy.
func (h *Host) timerPanicked(p *process, f firing, err error) {
	if f.timer == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if f.period > 0 || p.dropped || p.kind == nil {
		return
	}

	if m := p.kind.Handlers[f.body.Name]; f.note.failures > 0 || (m != nil && p.kind.RetryOf(m) != nil) {
		h.abandonTimer(p, f, err.Error())
	}
}

// retireTimer is the turn of an abandoned timer.
func (h *Host) retireTimer(p *process, t *timer) handoff.Ran {
	p.mu.Lock()
	defer p.mu.Unlock()

	delete(p.timers, t.id)
	p.deleteTimerNotes(t.id)

	if t.abandoned != "" { // otherwise the kind drops timers with this message
		h.addDeadLetters(p, t.abandoned, handoff.Timer{ID: t.id, Body: t.body})
	}

	return handoff.Ran{Exists: p.Remains()}
}

// clearTimers removes all timers of a process that ends or is reset. Held messages become dead
// letters, since their senders have forgotten them. The lock of p is held.
func (h *Host) clearTimers(p *process) {
	var held []handoff.Timer

	for id, t := range p.timers {
		h.timers.disarm(t)
		p.deleteTimerNotes(id)

		if t.holdsMessage() {
			held = append(held, handoff.Timer{ID: id, Body: t.body})
		}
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
