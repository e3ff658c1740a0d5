package outbox

import (
	"context"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
)

// Limits of the concurrent deliveries from one node. The narrower ones keep a slow receiver or a dead owner from
// delaying other messages.
const (
	maxPerSender   = 16
	maxPerReceiver = 16
	maxPerOwner    = 1024
	maxDeliveries  = 4096
)

// maxPasses limits the senders whose outboxes are read or updated concurrently.
const maxPasses = 1024

// pausePerMessage spaces the passes over a long outbox, so that the time spent on listing it does not grow with its length.
const pausePerMessage = 10 * time.Microsecond

// maxPassDelay is how long deliveries continue while their sender's pass is late.
const maxPassDelay = handoff.Retention / 2

// A Scheduler delivers the messages of local processes. Only a call in flight has a goroutine; all other work waits
// in queues or on timers.
type Scheduler struct {
	svc                *Service
	passes, deliveries *pool

	senders   limiter[*worker]
	receivers limiter[segue.Address]
	owners    limiter[segue.NodeID]

	mu      sync.Mutex // guards workers and their schedules
	workers map[segue.Address]*worker
}

// A schedule determines when the next [worker.pass] begins.
type schedule struct {
	due      time.Time     // when the pending or running pass was queued; zero if there is none
	ended    time.Time     // when the last pass ended
	pause    time.Duration // the backoff after a failed pass; otherwise 0
	notified bool          // the outbox may have grown since it was listed
	timer    *time.Timer
}

// NewScheduler returns a scheduler that delivers through svc.
func NewScheduler(svc *Service) *Scheduler {
	s := &Scheduler{svc: svc, passes: newPool(maxPasses), deliveries: newPool(maxDeliveries), workers: map[segue.Address]*worker{}}
	s.senders.slots = maxPerSender
	s.receivers.slots = maxPerReceiver
	s.owners.slots = maxPerOwner

	return s
}

// Run delivers messages until ctx is done, and then waits for the calls in flight.
func (s *Scheduler) Run(ctx context.Context) {
	var wg sync.WaitGroup

	wg.Go(func() { s.passes.run(ctx) })
	s.deliveries.run(ctx)
	wg.Wait()
}

// Notify reports that a process has messages to deliver, now or when its turn has ended.
func (s *Scheduler) Notify(sender segue.Address) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.notify(sender)
}

func (s *Scheduler) notify(sender segue.Address) {
	c := s.workers[sender]
	if c == nil {
		c = &worker{svc: s.svc, scheduler: s, from: sender, active: map[string]int{}, blocked: map[string][]string{}, backoff: newBackoff()}
		s.workers[sender] = c
	}

	c.schedule.notified = true
	s.plan(c)
}

// WaitsFor implements [host.Hooks].WaitsFor. It also asks for a pass, which removes the delivered messages from the full outbox.
func (s *Scheduler) WaitsFor(from segue.Address, to string) []string {
	s.mu.Lock()
	s.notify(from)
	c := s.workers[from]
	s.mu.Unlock()

	return c.waitsFor(to)
}

func newBackoff() clock.Backoff { return clock.Backoff{Min: minBackoff, Max: maxBackoff} }

// replan takes s.mu and calls [Scheduler.plan].
func (s *Scheduler) replan(c *worker) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.plan(c)
}

// plan queues a worker's next pass, or sets the timer for it. The caller holds s.mu.
func (s *Scheduler) plan(c *worker) {
	sch, wait := &c.schedule, maxBackoff

	switch {
	case !sch.due.IsZero():
		return
	case sch.pause > 0:
		wait = sch.pause
	case c.routes.Load() == 0:
		wait = 0
	case sch.notified:
		wait = max(batchWindow, time.Duration(c.listed.Load())*pausePerMessage)
	}

	if sch.timer != nil {
		sch.timer.Stop()
	}

	if left := time.Until(sch.ended.Add(wait)); left > 0 {
		sch.timer = time.AfterFunc(left, func() { s.replan(c) })

		return
	}

	sch.due = time.Now()

	s.passes.add(func(ctx context.Context) { s.runPass(ctx, c) })
}

// runPass runs a worker's pass and plans the next one. A finished worker keeps its due time, so it is never planned again.
func (s *Scheduler) runPass(ctx context.Context, c *worker) {
	pause, done := c.pass(ctx)

	s.mu.Lock()
	defer s.mu.Unlock()

	if !done {
		c.schedule = schedule{ended: time.Now(), pause: pause, notified: c.schedule.notified}
		s.plan(c)

		return
	}

	delete(s.workers, c.from)

	if c.schedule.notified {
		s.notify(c.from)
	}
}

// listing clears a worker's notification, because it is about to list all messages.
func (s *Scheduler) listing(c *worker) {
	s.mu.Lock()
	defer s.mu.Unlock()

	c.schedule.notified = false
}

// outdated reports whether a worker's pass is so late that its list of messages must not be used. The process may have moved
// and delivered the messages elsewhere, after which their receivers forget the IDs.
func (s *Scheduler) outdated(c *worker) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return !c.schedule.due.IsZero() && time.Since(c.schedule.due) > maxPassDelay
}

// submit runs deliver once it has a slot for the sender, the receiver and the receiver's owner, and a goroutine of the pool.
func (s *Scheduler) submit(c *worker, receiver string, deliver func()) {
	to, _ := segue.ParseAddress(receiver) // an invalid address is reported when the message is sent

	s.senders.acquire(c, func() {
		s.receivers.acquire(to, func() {
			owner := s.svc.Router.RemoteOwner(to)

			s.owners.acquire(owner, func() {
				s.deliveries.add(func(context.Context) {
					deliver()
					s.owners.release(owner)
					s.receivers.release(to)
					s.senders.release(c)
				})
			})
		})
	})
}
