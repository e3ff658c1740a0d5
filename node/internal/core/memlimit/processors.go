package memlimit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/base/throttle"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

const (
	// The pauses between readings of the scheduler, with and without work that waits for a slot.
	busyPause = 10 * time.Millisecond
	calmPause = 100 * time.Millisecond
	// The time constant of [Processors.Delay]. It is short, so that one long pause does not look like lasting load.
	delayWindow = 2 * time.Second
)

// Processors is the part of the governor that keeps the scheduler's queue short, so that leases and heartbeats always
// get a processor. It only delays work. A nil value delays none.
type Processors struct {
	read        func() runqueue.Reading
	queued      chan struct{}     // signaled when work begins to wait
	slots       []*throttle.Slots // of the regulator's functions
	regulator   regulator         // owned by Run
	measureOnly bool

	delay, waiting atomic.Int64
}

// NewProcessors returns limits that follow the given readings, or nil if read is nil.
func NewProcessors(read func() runqueue.Reading) *Processors {
	if read == nil {
		return nil
	}

	return &Processors{read: read, queued: make(chan struct{}, 1), regulator: regulator{Reading: read()}}
}

// MeasureOnly turns the limits off. It must be called before Slots.
func (p *Processors) MeasureOnly() {
	if p != nil {
		p.measureOnly = true
	}
}

// Slots returns new slots for one sort of work, or nil if there are no limits. It must be called before Run.
func (p *Processors) Slots(priority Priority) *throttle.Slots {
	if p == nil || p.measureOnly {
		return nil
	}

	slots := throttle.NewSlots(priority.initial*p.regulator.Procs, func() { wake.Signal(p.queued) })
	p.slots = append(p.slots, slots)
	p.regulator.functions = append(p.regulator.functions, function{Priority: priority, limit: slots.Use().Limit})

	return slots
}

// Delay returns how long a goroutine has recently waited for a processor, on average over time. That includes the
// time for which the operating system did not run the program, as under an exhausted quota.
func (p *Processors) Delay() time.Duration {
	if p == nil {
		return 0
	}

	return time.Duration(p.delay.Load())
}

// Waiting returns how many turns and other tasks wait for a slot.
func (p *Processors) Waiting() int {
	if p == nil {
		return 0
	}

	return int(p.waiting.Load())
}

// Run adjusts the limits until ctx is done. The turns that wait then never start.
func (p *Processors) Run(ctx context.Context) {
	if p == nil {
		return
	}

	for last := time.Now(); ctx.Err() == nil; {
		due := p.pause(ctx)
		late := max(time.Since(due), 0)

		p.regulator.Reading = p.read()
		p.regulator.elapsed, p.regulator.watched = time.Since(last), busyPause+time.Since(due)
		p.adjust()

		weight := fraction(time.Since(last), delayWindow)
		p.delay.Add(int64(weight * float64(late+p.regulator.Delay-p.regulator.Kernel-p.Delay())))

		last = time.Now()
	}

	for _, slots := range p.slots {
		slots.Close()
	}
}

// pause waits for the next reading, and returns when that was due.
func (p *Processors) pause(ctx context.Context) (due time.Time) {
	if p.Waiting() == 0 {
		due = time.Now().Add(calmPause)

		select {
		case <-p.queued:
		case <-ctx.Done():
		case <-time.After(calmPause):
			return due
		}
	}

	due = time.Now().Add(busyPause)
	clock.Pause(ctx, busyPause)

	return due
}

func (p *Processors) adjust() {
	waiting := 0

	for i, slots := range p.slots {
		u := slots.Use()
		waiting += u.Waiting
		p.regulator.functions[i].observe(u)
	}

	p.waiting.Store(int64(waiting))
	p.regulator.adjust()

	for i, slots := range p.slots {
		slots.SetReserve(p.regulator.functions[i].reserve())
		slots.SetLimit(p.regulator.functions[i].allowed(p.regulator.floor()))
	}
}
