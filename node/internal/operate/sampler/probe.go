package sampler

import (
	"sync"
	"time"
)

// A probe times an operation once in each interval, and never runs two at once. Its zero value is ready for use by one goroutine.
type probe struct {
	samples series[time.Duration]
	best    time.Duration // the shortest sample ever, or 0 before the first

	began   time.Time
	outcome chan outcome // nil unless an operation has yet to be collected
}

type outcome struct {
	took time.Duration
	err  error
}

// start runs the operation, unless the previous one is still under way.
func (p *probe) start(group *sync.WaitGroup, operation func() error) {
	if p.outcome != nil {
		return
	}

	began, done := time.Now(), make(chan outcome, 1)
	p.began, p.outcome = began, done

	group.Go(func() {
		err := operation()
		done <- outcome{max(time.Since(began), 1), err}
	})
}

// collect records the sample of the past interval. A failure or an interval without an operation discards all samples, so none
// is ever stale, and an unreachable peer does not count as slow.
func (p *probe) collect() {
	select {
	case o := <-p.outcome:
		p.outcome = nil

		if o.err != nil {
			p.samples = nil

			return
		}

		p.samples.add(o.took)

		if p.best == 0 || o.took < p.best {
			p.best = o.took
		}
	default:
		if previous, ok := p.latest(); ok && p.outcome != nil {
			p.samples.add(max(previous, time.Since(p.began)))
		} else {
			p.samples = nil
		}
	}
}

func (p *probe) latest() (time.Duration, bool) {
	if len(p.samples) == 0 {
		return 0, false
	}

	return p.samples[len(p.samples)-1], true
}
