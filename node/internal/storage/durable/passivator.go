package durable

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	passivatorTick = 250 * time.Millisecond
	maxPassEvery   = 10 * time.Second // between two passes by age
	minIdle        = 400 * time.Millisecond
	maxIdle        = 1024 * minIdle // where the search for the least recently used begins

	// Reported memory usage changes only with a garbage collection. For this long after a pass, an unchanged
	// reading is assumed to be stale and triggers no further pass.
	staleReading = 5 * time.Second
)

// A Passivator takes idle durable processes out of memory.
type Passivator struct {
	Host    *host.Host
	Started <-chan struct{} // closed when the host has its driver
	After   time.Duration   // idle time after which a process leaves; 0: only under pressure
	Memory  *memlimit.Governor
	Left    func(processes int)
}

// Run passivates until ctx ends.
func (p *Passivator) Run(ctx context.Context) {
	p.Host.Tick()

	select {
	case <-p.Started:
	case <-ctx.Done():
		return
	}

	var (
		aged, relieved time.Time
		relievedAt     uint64
	)

	for clock.Pause(ctx, passivatorTick) {
		p.Host.Tick()

		u := p.Memory.Usage()
		fresh := max(u.Used, relievedAt)-min(u.Used, relievedAt) > u.Limit/100 || time.Since(relieved) >= staleReading

		switch {
		case u.Level() >= memlimit.Urgent: // even while the store has a fault
			p.pass(minIdle, true)
		case u.Level() >= memlimit.Reclaiming && fresh:
			p.relieve()

			relieved, relievedAt = time.Now(), u.Used
		case p.After > 0 && time.Since(aged) >= min(p.After/2, maxPassEvery):
			p.pass(p.After, false)

			aged = time.Now()
		}
	}
}

// relieve passivates processes with ever shorter idle times until half have left memory.
func (p *Passivator) relieve() {
	total := 0

	for idle := maxIdle; idle >= minIdle; idle /= 2 {
		left, resident := p.pass(idle, false)
		total += left
		if total >= resident {
			return
		}
	}
}

func (p *Passivator) pass(idle time.Duration, urgent bool) (left, resident int) {
	left, resident = p.Host.Passivate(idle, urgent)
	p.Left(left)

	return left, resident
}
