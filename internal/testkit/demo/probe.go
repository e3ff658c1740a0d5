package demo

import (
	"context"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/histogram"
)

const (
	maxProbes  = 16
	probeThink = 100 * time.Millisecond
)

// probes are clients that each read one campaign, a process of the donation example, in a loop, with a fixed pause
// after every reply. A gap is the time between two successful reads, minus that pause.
type probes struct {
	traffic *traffic

	mu   sync.Mutex      // guards the fields below
	most []time.Duration // longest gap of each probe in the current phase
	gaps histogram.Histogram
}

func newProbes(t *traffic) *probes {
	return &probes{traffic: t, most: make([]time.Duration, min(maxProbes, len(t.campaigns)))}
}

// run runs all probes until ctx is done, and returns when their last reads are answered.
func (p *probes) run(ctx context.Context) {
	var wg sync.WaitGroup
	for i := range p.most {
		wg.Go(func() { p.probe(ctx, i) })
	}

	wg.Wait()
}

func (p *probes) probe(ctx context.Context, i int) {
	// Taking the first campaigns spreads the probes over the shards, because consecutive keys hash differently.
	c := p.traffic.campaigns[i]
	last := time.Now()

	for clock.Pause(ctx, probeThink) {
		if p.traffic.read(context.WithoutCancel(ctx), c) != nil {
			continue // the gap lasts until the next success
		}

		now := time.Now()
		p.mu.Lock()
		p.most[i] = max(p.most[i], now.Sub(last)-probeThink)
		p.mu.Unlock()

		last = now
	}
}

// begin resets the longest gaps at the start of a phase.
func (p *probes) begin() {
	p.mu.Lock()
	defer p.mu.Unlock()

	clear(p.most)
}

// end counts the longest gap of each probe since begin.
func (p *probes) end() {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, d := range p.most {
		p.gaps.Add(d)
	}
}

func (p *probes) quantiles() Quantiles {
	p.mu.Lock()
	defer p.mu.Unlock()

	return quantilesOf(&p.gaps)
}
