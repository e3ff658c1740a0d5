package host

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A full queue holds up the work that would add to it. See docs/internals/processes.md#backpressure.

// maxOutboxBytes limits the undelivered messages of a process, including those that are dead letters. One receiver may use as
// much as remains free.
const maxOutboxBytes = 4 << 20

// maxTags limits the processes that a refusal lists. A longer list counts as a cycle.
const maxTags = 64

// A tally sums up the sizes of messages. The zero value is empty.
type tally struct {
	total int
	to    map[string]int // by receiver
}

func (a *tally) add(to string, body *handoff.Body) {
	if a.to == nil {
		a.to = map[string]int{}
	}

	size := deadletter.Size(to, body)
	a.total += size
	a.to[to] += size
}

func (a *tally) addAll(list []handoff.Outgoing) {
	for i := range list {
		a.add(list[i].To, &list[i].Request.Body)
	}
}

// undelivered returns the tally of the outbox and the dead letters of p. It is kept in h.tallies until a built-in turn or a record
// changes those.
func (h *Host) undelivered(p *process) *tally {
	if len(p.Outbox())+len(p.DeadLetters()) == 0 {
		return &tally{}
	}

	if known, ok := h.tallies.Load(p); ok {
		return known.(*tally)
	}

	sum := &tally{}
	sum.addAll(p.Outbox())

	letters, _ := image.DecodeDeadLetters(p.DeadLetters()) // undecodable ones cannot be delivered
	self := p.Addr.String()

	for i := range letters {
		d := &letters[i]
		sum.add(d.To, &d.Body)

		if d.To == self { // its own failures have a limit of their own, and must not hold up other receivers
			sum.total -= deadletter.Size(d.To, &d.Body)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.dropped {
		h.tallies.Store(p, sum)
	}

	return sum
}

// enqueue adds messages to the outbox of p.
func (h *Host) enqueue(p *process, list []handoff.Outgoing) {
	if known, ok := h.tallies.Load(p); ok {
		known.(*tally).addAll(list)
	}

	p.SetOutbox(append(p.Outbox(), list...))
	h.OutboxReady(p.Addr)
}

// A stall describes a full queue that a turn has met.
type stall struct {
	tags  []string // the processes for which the queue waits
	cycle bool     // they include the sender
}

// reserve counts a message against the outbox, or returns why it does not fit.
//
// Queues that wait for each other would do so for ever. Each refusal therefore lists the tags of the processes that it waits for. A
// process that finds its own tag lets the turns of messages use the whole outbox.
func (t *Turn) reserve(o *handoff.Outgoing) error {
	x, waiting := t.ensureExtras(), t.h.undelivered(t.p)
	size, own := deadletter.Size(o.To, &o.Request.Body), &x.sending

	if own.to[o.To]+size > maxOutboxBytes-own.total {
		return fmt.Errorf("the turn's messages exceed the outbox of %d bytes, or half of it for one receiver; use several turns: %w",
			maxOutboxBytes, segue.ErrTooLarge)
	}

	used, free := waiting.to[o.To]+own.to[o.To], maxOutboxBytes-waiting.total-own.total
	if used+size > free {
		x.full = t.h.stallOf(t.p, o.To)

		if !x.full.cycle || !t.handlesMessage() || size > free {
			return fmt.Errorf("%d bytes for it are undelivered or dead letters, and %d bytes of the outbox are free: %w",
				used, max(free, 0), segue.ErrMailboxFull)
		}
	}

	own.add(o.To, &o.Request.Body)

	return nil
}

// handlesMessage reports whether the turn is an attempt of a sent message.
func (t *Turn) handlesMessage() bool {
	if f := t.peekExtras().fired; f.timer != nil {
		return f.holdsMessage()
	}

	return t.effect != nil && t.effect.Request.Want == WantNothing
}

func (h *Host) stallOf(p *process, to string) *stall {
	s := &stall{}
	if h.WaitsFor != nil {
		s.tags = h.WaitsFor(p.Addr, to)
	}

	s.cycle = len(s.tags) >= maxTags || slices.Contains(s.tags, tagOf(p.Addr))

	return s
}

func tagOf(addr segue.Address) string {
	return strconv.FormatUint(uint64(cause(0).derive(addr.String())), 36)
}

// backpressure reports whether the work of an undone turn waits where it is, without an attempt being counted, and then returns the
// refusal. It does if the handler has returned the error of a full queue, or if the process can hold no further message.
func (h *Host) backpressure(t *Turn, e *handoff.Effect, err error) (_ handoff.Ran, waits bool) {
	p, asks := t.p, t.peekExtras()
	sent, full := e.Timer == "", asks.full

	switch held := p.held(); {
	case full != nil && errors.Is(err, segue.ErrMailboxFull) && (!full.cycle || (!sent && !asks.fired.holdsMessage())):
	case sent && (held.count >= maxHeld || held.bytes >= maxHeldBytes):
		err = fmt.Errorf("%s holds %d messages of %d bytes for retries; fix the handler, or declare its error with node.Errors: %w",
			p.Addr, held.count, held.bytes, err)
	default:
		return handoff.Ran{}, false
	}

	h.postpone(p, e, backpressureDelay)

	tags := cmp.Or(full, h.stallOf(p, "")).tags
	tags = append([]string{tagOf(p.Addr)}, tags[:min(len(tags), maxTags)]...)

	return skip(segue.FromCode(segue.ErrMailboxFull.Code(), wire.Clip(fmt.Sprint(err), MaxDeadReason)+wiretext.WaitsFor(tags))), true
}
