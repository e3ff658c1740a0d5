package memlimit

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	loadPatience       = 3 * time.Second
	loadStep     Level = 5
)

// A LoadPacer delays the loading of stored shards until passivation has made room. It never refuses one: after each
// wait in vain it tolerates a higher level, so state that cannot be passivated delays a node only a few times.
type LoadPacer struct {
	Memory *Governor

	tolerated atomic.Uint32 // a Level; 0 while the node has room
}

// Wait returns when the next shard may be read, or ctx is done.
func (p *LoadPacer) Wait(ctx context.Context) {
	for began := time.Now(); ctx.Err() == nil; clock.Pause(ctx, pollEvery/5) {
		switch level := p.Memory.Usage().Level(); {
		case level < Recovered:
			p.tolerated.Store(0)

			return
		case level < Level(p.tolerated.Load()):
			return
		case time.Since(began) >= loadPatience:
			p.tolerated.Store(uint32(level + loadStep))

			return
		}
	}
}

// Loaded accounts for a record that stays in memory.
func (p *LoadPacer) Loaded(bytes int) { p.Memory.Charge(expansion * bytes) }
