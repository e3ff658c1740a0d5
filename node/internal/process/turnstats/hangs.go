package turnstats

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// hungAfter is how long a turn must have run before the timeouts that it causes count as failures.
const hungAfter = 5 * time.Second

// timerDeadline stands in for the deadline of a caller, which a timer or activation lacks.
const timerDeadline = 90 * time.Second

// hangs counts the requests that timed out while their turn was running, or while they were queued behind a
// running turn. No other statistic sees them, because a turn is recorded at its end.
type hangs struct {
	mu       sync.Mutex
	counted  map[segue.Address]handoff.Busy // the turns of the last scan
	scanned  int64                          // the time of that scan
	timeouts uint64
}

// countHangs records each new timeout as a failed run of the handler that hangs, and returns the total.
func (s *Stats) countHangs() uint64 {
	h := &s.hangs

	h.mu.Lock()
	defer h.mu.Unlock()

	counted, now := map[segue.Address]handoff.Busy{}, s.now()

	for _, b := range s.host.Running(hungAfter) {
		if k := s.kinds[b.Process.Kind]; k != nil && k.Handlers[b.Message] == nil && b.For >= timerDeadline {
			b.Expired++
		}

		counted[b.Process] = b

		var before handoff.Busy
		if b.For > time.Duration(now-h.scanned) { // otherwise the turn began after the last scan
			before = h.counted[b.Process]
		}

		fresh := max(b.Expired-before.Expired, 0)
		h.timeouts += uint64(fresh)
		s.blame(&b, fresh, isHung(&b) && !isHung(&before))
	}

	h.counted, h.scanned = counted, now

	return h.timeouts
}

// isHung reports whether a long turn has outlived a caller, or is stuck and keeps other work waiting.
func isHung(b *handoff.Busy) bool {
	return b.Expired > 0 || (b.For >= stuckAfter && b.Waited >= hungAfter)
}

func (s *Stats) blame(b *handoff.Busy, timeouts int, newlyHung bool) {
	k := s.kinds[b.Process.Kind]
	if k == nil {
		return
	}

	shard := segue.ShardOf(b.Process, s.shards())
	text := "work timed out while the handler had not returned after " + phrase.Duration(b.For)

	counter := s.extra.of(k.Name+" (timer or activation)", math.MaxInt)
	if m := k.Handlers[b.Message]; m != nil {
		counter = s.runs[m.ID]
	}

	if newlyHung {
		counter.byShard.Hang()
	}

	for range timeouts {
		counter.fail(shard, text, false)
		counter.byShard.Took(shard, b.For)
	}
}

// WithHangs adds the timeouts that hung handlers have caused to t, as slow and failed turns.
func (s *Stats) WithHangs(t gate.Turns) gate.Turns {
	hung := gate.Turns{Took: make([]uint64, len(t.Took)), Failed: s.countHangs()}
	hung.Took[len(hung.Took)-1] = hung.Failed

	return t.Plus(hung)
}

// Stalled describes the turns that have kept other work waiting, or outlived a caller, for at least the
// given time. It returns "" if there are none.
func (s *Stats) Stalled(_ context.Context, least time.Duration) string {
	var longest handoff.Busy

	count := 0

	for _, b := range s.host.Running(0) {
		if b.Waited < least && (b.Expired == 0 || b.For < least) {
			continue
		}

		count++

		if b.For >= longest.For {
			longest = b
		}
	}

	if count == 0 {
		return ""
	}

	return fmt.Sprintf("calls or timers are waiting for handlers in %s: %s has been running %q for %s",
		phrase.Plural(count, "process", "processes"), longest.Process, describeTurn(&longest), phrase.Duration(longest.For))
}
