package host

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// maxEarly is the largest difference between clocks for which a timer waits. Beyond it, its deadline counts as wrong.
const maxEarly = time.Second

// A timerDetail is an element of the record entry [image.ExtDue]. A timer that Segue 0.7.0 has set has none, or an outdated one.
type timerDetail struct {
	ID       string `msgpack:"i"`
	Deadline int64  `msgpack:"d"`
	Cause    cause  `msgpack:"c"`
	Order    uint64 `msgpack:"-"` // the entry lists the timers in this order
}

// early returns how much is missing from a timer's deadline at a time. The timer may be nil.
func (t *timer) early(at time.Time) time.Duration {
	if t == nil || t.deadline == 0 {
		return 0
	}

	if gap := time.Unix(0, t.deadline).Sub(at); gap > 0 && gap <= maxEarly {
		return gap
	}

	return 0
}

// encodeTimers returns the timers for a record, and its entry [image.ExtDue]. The lock of p is held.
func (p *process) encodeTimers(now int64) (list []handoff.Timer, due []byte) {
	list = make([]handoff.Timer, 0, len(p.timers))
	details := make([]timerDetail, 0, len(p.timers))

	for _, t := range p.timers {
		list = append(list, handoff.Timer{ID: t.id, Remaining: t.due - now, Body: t.body})
		if !t.bare && !t.holdsMessage() {
			details = append(details, timerDetail{t.id, t.deadline, t.cause, t.order})
		}
	}

	if len(details) > 0 {
		slices.SortFunc(details, func(a, b timerDetail) int { return cmp.Compare(a.Order, b.Order) })
		due, _ = wire.AppendState(nil, &details) // its types always encode
	}

	return list, due
}

// setTimers gives a process the timers of the record whose content it has just got.
func (h *Host) setTimers(p *process, list []handoff.Timer) {
	p.mu.Lock()
	defer p.mu.Unlock()

	details := p.Notes()[image.ExtDue]
	p.DeleteNote(image.ExtDue)

	p.timers = nil
	if p.dropped || len(list) == 0 {
		return
	}

	now := h.now()
	p.timers = make(map[string]*timer, len(list))

	for _, t := range list { // an overdue timer keeps its time, from which a periodic one counts its next tick
		p.timers[t.ID] = &timer{
			p: p, id: t.ID, due: now + max(t.Remaining, -int64(never)), body: t.Body, index: -1, cause: cause(rand.Uint64()), bare: true,
		}
	}

	if details != nil {
		p.addDetails(details, now, h.images.Time().Time)
	}

	for _, t := range slices.SortedFunc(maps.Values(p.timers), (*timer).compare) {
		t.order = 0 // arm gives it one of this node
		h.timers.arm(t)
	}
}

// addDetails applies the entry [image.ExtDue] to the timers, given the node's clock and the cluster's time. The lock of p is held.
func (p *process) addDetails(entry []byte, now int64, wall time.Time) {
	var details []timerDetail

	_ = wire.UnmarshalOpen(entry, &details, wire.TransferLimits()) // timers also work without their details

	for i, d := range details {
		if t := p.timers[d.ID]; t != nil {
			t.deadline, t.cause = d.Deadline, d.Cause
			t.order, t.bare = uint64(i), false
			t.due += int64(t.early(wall.Add(time.Duration(t.due - now)))) // this node's time may be behind that of the former owner
		}
	}
}

// setRequested sets and cancels the timers that a turn has asked for. The lock of its process is held.
func (h *Host) setRequested(t *Turn, e *handoff.Effect) {
	p, asks := t.p, t.extras
	ids := make([]string, 0, len(asks.set))

	for id, set := range asks.set {
		h.removeTimer(p, id)

		if set != nil {
			ids = append(ids, id)
		}
	}

	if len(ids) == 0 {
		return
	}

	slices.SortFunc(ids, func(a, b string) int { return cmp.Compare(asks.set[a].order, asks.set[b].order) })

	wall, by := h.images.Time().Time, causeOf(e, asks.fired)
	if wall.Before(t.now) {
		wall = t.now
	}

	now := h.now()

	for _, id := range ids {
		set := asks.set[id]
		p.setPeriod(id, set.period)

		if at := h.orphaned[p.shard].Load(); at != 0 && now-at < int64(riskyFor) && set.after < riskyWithin {
			p.SetNote(riskyTimer+id, nil)
		}

		deadline := wall.Add(set.after).UnixNano()
		h.putTimer(p, &timer{id: id, due: now + int64(set.after), body: set.body, deadline: deadline, cause: by.derive(id)})
	}
}

// putTimer sets a timer whose ID is free. The lock of p is held.
func (h *Host) putTimer(p *process, t *timer) {
	if p.timers == nil {
		p.timers = map[string]*timer{}
	}

	t.p, t.index = p, -1
	p.timers[t.id] = t
	h.timers.arm(t)
}

// removeTimer removes a timer, if it is set, with its notes. The lock of p is held.
func (h *Host) removeTimer(p *process, id string) {
	if t := p.timers[id]; t != nil {
		h.timers.disarm(t)
		delete(p.timers, id)
	}

	p.deleteTimerNotes(id)
}

// A firing is a timer as it was when its turn began. The zero value stands for a request.
type firing struct {
	*timer

	at     int64
	note   retryNote
	period time.Duration
}

// firing describes a timer. It has no timer if the process was dropped.
func (h *Host) firing(p *process, id string) firing {
	p.mu.Lock()
	defer p.mu.Unlock()

	return firing{timer: p.timers[id], at: h.now(), note: p.retryNoteOf(id), period: p.periodOf(id)}
}

// consumes reports whether a committed turn of f removes the timer with an ID.
func (f firing) consumes(id string) bool { return f.timer != nil && f.id == id && f.period == 0 }

// nextTick returns the first time in a periodic timer's schedule after its turn began. Missed ticks are skipped.
func (f firing) nextTick() int64 {
	return f.at + int64(f.period-(time.Duration(f.at-f.due)+f.note.late)%f.period)
}

// again returns a timer with the message of f, and another cause.
func (f firing) again(due int64) *timer {
	next := &timer{id: f.id, due: due, body: f.body, cause: f.cause.derive("")}
	if f.deadline != 0 {
		next.deadline = f.deadline + due - f.due
	}

	return next
}

// consume removes a timer that has fired or, if it is periodic, schedules its next tick. The lock of p is held.
func (h *Host) consume(p *process, f firing) {
	h.removeTimer(p, f.id)

	if f.period > 0 {
		p.setPeriod(f.id, f.period)
		h.putTimer(p, f.again(f.nextTick()))
	}
}
