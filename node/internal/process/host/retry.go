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

// extRetry, followed by a timer's ID, names the record entry with its [retryNote]. It must not change.
const extRetry = "retry/"

// A process that holds this many sent messages, or bytes of them, leaves further ones that fail with their senders.
const (
	maxHeld      = 1024
	maxHeldBytes = 1 << 20
)

const (
	trialDelay        = time.Minute // between the repetitions of a last attempt that must not be the last
	backpressureDelay = time.Second // before a timer that has met a full queue fires again
)

// retryDelay returns the delay after a number of failures.
func retryDelay(r kind.RetryPolicy, failures int) time.Duration {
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
	Dropped      Failure = "dropped" // the next tick of a periodic timer has replaced it
)

// A retryNote describes a pending retry. It is encoded as three decimal numbers; Segue 0.7.0 writes two, which text may follow.
type retryNote struct {
	failures int
	late     time.Duration // how long after a tick of its period the timer is due
	// The cause of the first attempt is not that of the timer, because Segue 0.7.0 deletes this note when it sets the timer again,
	// but keeps the [timerDetail].
	cause cause
}

// retryNoteOf returns the zero value unless a timer is a pending retry.
func (p *process) retryNoteOf(id string) (n retryNote) {
	if note := p.Notes()[extRetry+id]; note != nil {
		_, _ = fmt.Sscan(string(note), &n.failures, &n.late, &n.cause) // after an error the count starts again
		n.failures = max(n.failures, 1)
	}

	return n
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
func (t *timer) holdsMessage() bool { return strings.HasPrefix(t.id, image.HeldPrefix) }

// A backlog measures the sent messages that wait for a retry.
type backlog struct{ count, bytes int }

func (p *process) held() (b backlog) {
	if len(p.Notes()) == 0 {
		return b
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for _, t := range p.timers {
		if t.holdsMessage() {
			b.count, b.bytes = b.count+1, b.bytes+len(t.body.Bytes)
		}
	}

	return b
}

// owesWork reports whether p has a message, or a timer that fires once, that is overdue or waits for a retry.
func (p *process) owesWork(now int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		if (t.due <= now || p.Notes()[extRetry+id] != nil) && p.periodOf(id) == 0 {
			return true
		}
	}

	return false
}

// atTimerLimit reports whether a process has no room for a timer beside those that a turn adds.
// Held messages have a limit of their own.
func (p *process) atTimerLimit(added int) bool {
	count := p.timerCount() + added

	return count >= MaxTimers && count-p.held().count >= MaxTimers
}

// retry keeps the timer or sent message of a turn that was undone, and returns the outcome of the turn.
func (h *Host) retry(t *Turn, e *handoff.Effect, err error) handoff.Ran {
	p, policy := t.p, t.p.kind.RetryOf(t.handler)

	if policy.Attempts > 1 {
		if res, waits := h.backpressure(t, e, err); waits {
			return res
		}
	}

	f, res := t.peekExtras().fired, handoff.Ran{}
	note := retryNote{failures: f.note.failures + 1, cause: causeOf(e, f)}

	if e.Timer == "" {
		f.timer = &timer{id: OriginOf(e.Request.Client).newTimerID(), body: e.Request.Body}
		f.body.Bytes = slices.Clone(f.body.Bytes) // the memory of a request is reused
		res.Reply = handoff.Reply{Code: segue.ErrHandler.Code(), Detail: wire.Clip(fmt.Sprint(err), MaxDeadReason)}
	}

	wait, last := retryDelay(policy, note.failures), note.failures >= policy.Attempts
	if last && policy.Attempts > 1 && (h.Trial() != nil || p.admitDeadLetter() != nil) { // a rollback or an operator may still help
		wait, last = trialDelay, false
		note.failures = policy.Attempts - 1
	}

	// Only a process that exists can have timers, but one with an invalid initial state could not be read again.
	if !t.exists && !last && t.snapshot.Check(&p.Content, t.state) != nil {
		if full := p.admitDeadLetter(); full != nil {
			return skip(full)
		}

		last = true
	}

	if t.exists || !last {
		h.install(p, t.state)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	switch due := h.now() + int64(wait); {
	case p.dropped:
	case last:
		h.consume(p, f)
		h.addDeadLetters(p, fmt.Sprintf("attempt %d failed: %v", note.failures, err), handoff.Timer{ID: f.id, Body: f.body})
	case f.period > 0 && due >= f.nextTick():
		h.consume(p, f)
		h.countFailure(Dropped)
	default:
		h.setRetry(p, f, due, note)
	}

	return res
}

// setRetry sets a failed timer again. The lock of p is held.
func (h *Host) setRetry(p *process, f firing, due int64, n retryNote) {
	if f.period > 0 {
		n.late = f.period - time.Duration(f.nextTick()-due)
	}

	h.removeTimer(p, f.id)
	p.setPeriod(f.id, f.period)
	p.SetNote(extRetry+f.id, fmt.Appendf(nil, "%d %d %d", n.failures, int64(n.late), n.cause))
	h.putTimer(p, f.again(due))
	h.countFailure(Retried)
}

func (h *Host) countFailure(f Failure) {
	if h.Failed != nil {
		h.Failed(f)
	}
}

// retires reports whether a timer ends without its handler, and gives a reason if it becomes a dead letter.
func (t *timer) retires(k *kind.Kind) (reason string, _ bool) {
	if t.abandoned {
		return "its handler may have crashed two or more nodes; check their logs", true
	}

	// A rollback can bring a held message that this release cannot read. As a timer it would block each release that cannot either.
	if t.holdsMessage() {
		if err := k.CheckTimer(handoff.Timer{ID: t.id, Body: t.body}); err != nil {
			return err.Error(), true
		}
	}

	return "", k.DropsTimer(t.body.Name)
}

// retireTimer is the turn of a timer that [timer.retires].
func (h *Host) retireTimer(p *process, t *timer, reason string) handoff.Ran {
	p.mu.Lock()
	defer p.mu.Unlock()

	h.removeTimer(p, t.id)

	if reason != "" {
		h.addDeadLetters(p, reason, handoff.Timer{ID: t.id, Body: t.body})
	}

	return handoff.Ran{Exists: p.Remains()}
}

// clearTimers removes all timers of a process that ends or is reset. Held messages become dead
// letters, since their senders have forgotten them. The lock of p is held.
func (h *Host) clearTimers(p *process) {
	var held []handoff.Timer

	for id, t := range p.timers {
		if t.holdsMessage() {
			held = append(held, handoff.Timer{ID: id, Body: t.body})
		}

		h.removeTimer(p, id)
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

	h.tallies.Delete(p)
	p.SetDeadLetters(encoded)
	h.DeadLetters.set(p, &p.indexed, encoded)

	for _, t := range timers {
		h.log.Error("message failed permanently; keeping it as a dead letter",
			"process", p.Addr.String(), "message", t.Body.Name, "err", reason)
		h.countFailure(DeadLettered)
	}
}

// admitDeadLetter returns an error if p has no room for a dead letter of its own work.
func (p *process) admitDeadLetter() error {
	if n := len(p.DeadLetters()); n >= MaxDeadLetterBytes {
		return fmt.Errorf(`%s holds %d bytes of dead letters; retry or discard them with "segue dead-letters": %w`,
			p.Addr, n, segue.ErrMailboxFull)
	}

	return nil
}
