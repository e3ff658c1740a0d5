package host

import (
	"cmp"
	"context"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

// Pacing of the search for the largest processes.
const (
	weighSlice       = time.Millisecond // work between rests
	weighRest        = 199              // rest per unit of work on one processor: 0.5% of the node's CPU time
	weighSamples     = 200              // values that tell how large a state is
	weighConcurrency = 32               // busy processes that are awaited at a time
)

// Size is the estimated size of a process's encoded state. It is wire.
type Size struct {
	Process string `msgpack:"p"`
	Bytes   uint64 `msgpack:"b"`
}

// A sizeRanking collects the largest processes.
type sizeRanking struct {
	mu    sync.Mutex // guards the fields below
	board leaderboard[Size]
	sized uint64
}

// add counts a process, unless it has no state.
func (s *sizeRanking) add(addr segue.Address, bytes int) {
	if bytes == 0 {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.sized++

	if list := s.board.list; len(list) < s.board.limit || uint64(bytes) > list[len(list)-1].Bytes {
		s.board.offer(Size{Process: addr.String(), Bytes: uint64(bytes)})
	}
}

// largest measures the processes that run here and are in memory, until ctx ends. It returns the
// largest ones, and how many it measured.
func (h *Host) largest(ctx context.Context, limit int) (list []Size, sized uint64) {
	found := sizeRanking{board: leaderboard[Size]{limit: limit, order: func(a, b Size) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Process, b.Process))
	}}}
	slots := make(chan struct{}, weighConcurrency)

	var wg sync.WaitGroup

	for _, p := range h.weighIdle(ctx, &found) {
		slots <- struct{}{} // an inspection ends with ctx

		wg.Go(func() {
			defer func() { <-slots }()

			c, err := h.inspect(ctx, p.shard, p.Addr, func(p *process, _ *handoff.Effect, c *Inspection) { c.size.Bytes = p.weigh() })
			if err == nil {
				found.add(p.Addr, c.size.Bytes)
			}
		})
	}

	wg.Wait()

	return found.board.list, found.sized
}

// weighIdle measures the idle processes, and returns those that must be measured between two turns.
func (h *Host) weighIdle(ctx context.Context, found *sizeRanking) (busy []*process) {
	began := time.Now()

	for _, shard := range rand.Perm(len(h.procs)) { // a search that is cut short sees others the next time
		var list []*process

		h.driver.Inspect(segue.ShardID(shard), func(*handoff.Replica) { list = slices.Collect(h.procs[shard].Values()) })

		for _, p := range list {
			h.driver.InspectAt(p.shard, p.Addr, func(r *handoff.Replica) {
				switch {
				case p.dropped || !r.Runs(p.Addr):
				case r.Works(p.Addr) || p.Chunked(): // another goroutine may be using the state
					busy = append(busy, p)
				default:
					found.add(p.Addr, p.weigh())
				}
			})

			if worked := time.Since(began); worked >= weighSlice {
				// More than two slices were a wait for a lock or a processor.
				if !clock.Pause(ctx, min(worked, 2*weighSlice)*weighRest/time.Duration(runtime.GOMAXPROCS(0))) {
					return nil
				}

				began = time.Now()
			}
		}
	}

	return busy
}

// weigh estimates the encoded size of the state, 0 if there is none to read.
func (p *process) weigh() int {
	switch {
	case p.Assembling(): // a worker may be using the state
		return 0
	case p.State != nil:
		return wire.WeighAll(p.State, weighSamples)
	}

	return p.estimateSize().Bytes
}
