package host

import (
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/throttle"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Concurrency limits the turns of one function of the service that are under way. Each function has its own, so that a
// cheap handler does not queue behind an expensive one.
type Concurrency struct {
	Awaited    *throttle.Slots // a caller waits for the process
	Background *throttle.Slots
}

func (c *Concurrency) slots(awaited bool) *throttle.Slots {
	if awaited {
		return c.Awaited
	}

	return c.Background
}

// takeProcessor reports whether the turn of t begins now, and sets t.slot if it then holds one. Otherwise the turn has
// returned to its mailbox, where it needs no goroutine and does not keep its process from moving.
//
// The slot is taken only once the worker runs. Short turns therefore hold no more slots than there are processors.
func (h *Host) takeProcessor(t *task) bool {
	if t.slot != nil || h.Concurrency == nil {
		return true
	}

	p, e := t.works[0].p, &t.works[0].effect

	id, limited := p.function(e)
	if !limited {
		return true
	}

	c := &h.Concurrency[id]
	if slots := c.slots(e.Request.Body.Name != "" && e.Request.Want != WantNothing); slots.TryEnter() {
		t.slot = slots

		return true
	}

	enter := (*throttle.Slots).Enter
	if e.Request.Callers != "" { // the turn that made the call has begun
		enter = (*throttle.Slots).EnterAhead
	}

	awaited, proceed := h.driver.Yield(p.shard, p.Addr, e.Turn)
	slots := c.slots(awaited)

	enter(slots, func() bool {
		return proceed(func(e *handoff.Effect, v *view.View) {
			next := h.turnTask(h.proc(e), e, v)
			next.slot = slots
			h.submit(next)
		})
	})

	return false
}

// function returns the function of the service that a turn runs. The node's own bookkeeping has none.
func (p *process) function(e *handoff.Effect) (id kind.FuncID, ok bool) {
	k, name := p.kind, e.Request.Body.Name

	switch {
	case k == nil, e.Timer == handoff.SaveTimer, e.Timer == idleTimer:
		return 0, false
	case name == "" && e.Timer == arrivalTimer, name == ActivateMessage:
		return k.ActivateID, true
	case e.Timer != "":
		name = p.timerMessage(e.Timer)
	}

	if m := k.Handlers[name]; m != nil {
		return m.ID, !m.Prompt
	}

	return k.LoadID, name == LoadMessage || e.Timer != "" // the timers in a record that is not parsed yet are unknown
}

// Message returns the name of the message that the turn handles, also if a timer carries it.
func (x Process) Message() string {
	if x.Effect.Timer != "" {
		return (*process)(x.Entry).timerMessage(x.Effect.Timer)
	}

	return x.Effect.Request.Body.Name
}

// timerMessage returns the name of a timer's message, or "" if the timer is not set.
func (p *process) timerMessage(id string) string {
	p.mu.Lock()
	defer p.mu.Unlock()

	if t := p.timers[id]; t != nil {
		return t.body.Name
	}

	return ""
}
