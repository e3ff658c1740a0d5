package host

import (
	"context"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// The node-local timers of a resident. They are not part of its record.
const (
	arrivalTimer = "" // starts a turn without a message, which is not replicated
	idleTimer    = "\x00idle"
)

// A resident is one uninterrupted stay of a process on the node that executes it. Only kinds
// with an activation hook or idle expiry have residents. The lock of its set guards all fields.
type resident struct {
	p      *process
	slots  *activationSlots // shared by the kind; nil without an activation hook
	turns  int              // running turns; more than one only after a stuck query was abandoned
	reason kind.Reason      // set when it is retired

	state      any // *S that was activated; nil until the hook has succeeded
	cancel     context.CancelFunc
	deactivate func(kind.Reason)
	backoff    clock.Backoff // before the next attempt to activate
	retry      *timer
	slot       slot // guarded by the lock of its kind's slots
	waited     bool // it had to wait for an activation slot

	used   int64 // end of the latest request
	idle   *timer
	spared bool // idle is due later than the timeout says; see [Host.spare]
}

// residentSet holds the residents of one shard. Its lock is taken after the shard's and before
// a process's.
type residentSet struct {
	mu      sync.Mutex
	current map[segue.Address]*resident
	closing map[segue.Address]chan struct{} // closed when the deactivation has returned
	stopped bool

	lastUsed map[segue.Address]int64 // last use of processes that have arrived and are not resident yet
}

// of returns nil unless p is resident.
func (s *residentSet) of(p *process) *resident {
	if r := s.current[p.Addr]; r != nil && r.p == p {
		return r
	}

	return nil
}

// awaitsArrival reports whether p needs a turn to become resident.
func (h *Host) awaitsArrival(p *process) bool {
	if !p.kind.HasResidents() {
		return false
	}

	s := &h.residents[p.shard]
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.of(p) == nil
}

// enter begins a turn. It returns nil if the kind has no residents or p no longer runs here.
func (h *Host) enter(p *process) *resident {
	if !p.kind.HasResidents() {
		return nil
	}

	s := &h.residents[p.shard]
	s.mu.Lock()
	defer s.mu.Unlock()

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.dropped || s.stopped {
		return nil
	}

	if s.current == nil {
		s.current, s.closing = map[segue.Address]*resident{}, map[segue.Address]chan struct{}{}
	}

	r := s.of(p)
	if r == nil {
		r = &resident{
			p: p, slots: h.slots[p.Addr.Kind], used: s.takeLastUse(p.Addr, h.now()),
			backoff: clock.Backoff{Min: minActivationBackoff, Max: maxActivationBackoff},
		}
		s.current[p.Addr] = r
	}

	r.turns++

	return r
}

// leave ends a turn, and retires the resident if its state is gone or was replaced. If that
// starts a deactivation hook that may read the state, the result is closed when the hook returns.
func (h *Host) leave(r *resident, e *handoff.Effect, undone bool) (deactivated <-chan struct{}) {
	if r == nil {
		return nil
	}

	p, s := r.p, &h.residents[r.p.shard]
	s.mu.Lock()
	defer s.mu.Unlock()

	r.turns--

	if p.kind.Handlers[e.Request.Body.Name] != nil || e.Request.Body.Resets() {
		r.used = h.now()
	}

	switch {
	case r.reason != "":
		h.finish(s, r)
	case !p.Is(image.Live):
		h.retire(s, r, endReason(e, undone))

		if r.reason != kind.Reset && r.deactivate != nil {
			return s.closing[p.Addr]
		}
	case r.state != nil && r.state != p.State:
		if undone { // a failing timer must not keep its process from expiring
			s.keepLastUse(p.Addr, r.used)
		}

		h.retire(s, r, kind.Reset)
		h.schedule(p, nil, arrivalTimer, h.now())
	default:
		h.scheduleNext(r)
	}

	return nil
}

// scheduleNext arms the node-local timers of r after a turn. The lock of its set is held.
func (h *Host) scheduleNext(r *resident) {
	p, waits := r.p, r.slotState()

	if p.kind.IdleTimeout > 0 && waits == slotNone {
		r.idle = h.schedule(p, r.idle, idleTimer, r.expiry())
	}

	if p.kind.Activate != nil && r.state == nil && waits != slotQueued {
		r.retry = h.schedule(p, r.retry, arrivalTimer, h.now()+int64(r.backoff.Last()))
	}
}

// maxLinger bounds how long a deactivation hook keeps its shard from moving.
const maxLinger = 5 * time.Minute

// linger keeps an ended process on this node while its deactivation hook runs. Otherwise another node could
// recreate the process, and its loader would read external data that the hook has yet to save.
func (h *Host) linger(p *process, deactivated <-chan struct{}) {
	defer h.driver.Released(p.shard, p.Addr)

	select {
	case <-deactivated:
		return
	case <-time.After(maxLinger):
	case <-h.overdue:
	}

	h.log.Warn("deactivation hook has not returned; its shard may move without it", "process", p.Addr.String())
}

// StopLingering lets shards move without waiting for deactivation hooks. It may be called once.
func (h *Host) StopLingering() { close(h.overdue) }

func (r *resident) expiry() int64 { return r.used + int64(min(r.p.kind.IdleTimeout, never)) }

func endReason(e *handoff.Effect, undone bool) kind.Reason {
	switch {
	case undone, e.Request.Body.Recovers():
		return kind.Reset
	case e.Timer == idleTimer:
		return kind.Expired
	}

	return kind.Ended
}

// schedule arms a node-local timer, unless the previous one is still pending.
func (h *Host) schedule(p *process, previous *timer, id string, due int64) *timer {
	if previous != nil && previous.due > h.now() {
		return previous
	}

	next := &timer{p: p, id: id, due: due, index: -1}
	h.timers.arm(next)

	return next
}

// expire ends a process that has had no request for the idle timeout.
func (h *Host) expire(p *process, _ *handoff.Effect) handoff.Ran {
	owes := p.owesWork(h.now())

	s := &h.residents[p.shard]
	s.mu.Lock()

	r := s.of(p)
	if r != nil && owes { // work that waits counts as use
		r.used = h.now()
	}

	idle := r != nil && r.expiry() <= h.now() && r.slotState() == slotNone // activate first, so that a deactivation hook can save the state
	ends := idle && p.State != nil && !h.spare(r)
	s.mu.Unlock()

	if !ends {
		return noop()
	}

	h.applyTurn(&Turn{p: p, ended: true}, nil)

	return handoff.Ran{}
}

// retire ends a stay. The lock of s is held.
func (h *Host) retire(s *residentSet, r *resident, reason kind.Reason) {
	r.reason = reason
	delete(s.current, r.p.Addr)
	h.releaseSlot(r)

	for _, t := range [...]*timer{r.idle, r.retry} {
		if t != nil {
			h.timers.disarm(t)
		}
	}

	if r.cancel != nil {
		r.cancel()
		s.closing[r.p.Addr] = make(chan struct{})
	}

	h.finish(s, r)
}

// finish starts the deactivation of a retired resident, once no turn can use its resources.
// The lock of s is held.
func (h *Host) finish(s *residentSet, r *resident) {
	if r.turns > 0 || r.cancel == nil {
		return
	}

	h.work.group.Go(func() {
		defer func() {
			s.mu.Lock()
			defer s.mu.Unlock()

			close(s.closing[r.p.Addr])
			delete(s.closing, r.p.Addr)
		}()

		if r.deactivate != nil {
			defer h.recoverPanic(r.p, "the deactivation hook", new(error))

			h.Deactivations.Do(h.overdue, func() { r.deactivate(r.reason) })
		}
	})
}

// Delegated retires a process that now executes on another node. Its shard is locked.
func (h *Host) Delegated(addr segue.Address) {
	if !h.kinds[addr.Kind].HasResidents() && h.resendable.unopened.Load() == 0 {
		return
	}

	if p, ok := h.procs[segue.ShardOf(addr, uint32(len(h.procs)))].Get(addr); ok {
		h.resendable.setUnopened(p, false) // the other node now tracks its outbox
		h.evict(p)
	}
}

func (h *Host) evict(p *process) {
	if !p.kind.HasResidents() {
		return
	}

	s := &h.residents[p.shard]
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.lastUsed, p.Addr)

	if r := s.of(p); r != nil {
		h.retire(s, r, kind.Moved)
	}
}

// RetireAll retires every resident and accepts no more.
func (h *Host) RetireAll() {
	for i := range h.residents {
		s := &h.residents[i]
		s.mu.Lock()
		s.stopped = true

		for _, r := range s.current {
			h.retire(s, r, kind.Stopped)
		}

		s.mu.Unlock()
	}
}

// Deactivating lists the processes whose deactivation has not finished.
func (h *Host) Deactivating() (list []segue.Address) {
	for i := range h.residents {
		s := &h.residents[i]
		s.mu.Lock()

		for addr := range s.closing {
			list = append(list, addr)
		}

		s.mu.Unlock()
	}

	return list
}
