package memlimit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	loadPatience = 3 * time.Second
	loadPoll     = pollEvery / 5
	loadStep     = 5 // in percent of the limit
)

// A LoadPacer delays the loading of stored shards until passivation has made room. It never refuses one: after each
// wait in vain it tolerates a higher usage, so state that cannot be passivated delays a node only once for each loadStep.
type LoadPacer struct {
	Memory *Governor
	// Leased reports whether this node may run processes. A loaded one cannot be passivated before its first turn.
	Leased func() bool

	tolerated atomic.Uint32 // in percent of the limit; 0 while the node has room
}

// Wait returns when the next shard may be read, or ctx is done.
func (p *LoadPacer) Wait(ctx context.Context) {
	for before := p.percent(); !p.awaitRoom(ctx); {
		// On a busy machine, forced collections are rare, and the reading still includes the state that has left.
		p.Memory.meter.CollectNow()

		now := p.percent()
		if p.admits(now) {
			return
		}

		if now >= before {
			p.tolerated.Store(now + loadStep)

			return
		}

		before = now
	}
}

// awaitRoom waits until the node has had its lease for loadPatience, and reports whether a load is admitted or ctx is done.
func (p *LoadPacer) awaitRoom(ctx context.Context) bool {
	for leased := time.Duration(0); leased < loadPatience; {
		if p.admits(p.percent()) || !clock.Pause(ctx, loadPoll) {
			return true
		}

		if p.Leased() {
			leased += loadPoll
		}
	}

	return false
}

func (p *LoadPacer) admits(percent uint32) bool {
	if percent < uint32(Recovered) {
		p.tolerated.Store(0)

		return true
	}

	return percent < p.tolerated.Load()
}

// percent does not end at 100, as a [Level] does: loads would no longer wait once the limit is reached.
func (p *LoadPacer) percent() uint32 { return uint32(p.Memory.Usage().percent()) }

// Loaded accounts for a record that stays in memory.
func (p *LoadPacer) Loaded(bytes int) { p.Memory.Charge(expansion * bytes) }
