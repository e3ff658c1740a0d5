package turnstats

import (
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// maxUnknownMessages limits the counters for undefined messages, because callers can send arbitrary names.
const maxUnknownMessages = 64

// extraCounters count the calls that belong to no handler of this release. The zero value is empty.
type extraCounters struct {
	mu     sync.Mutex
	byName map[string]*runCounter
}

// of returns the counter with a name, or nil if creating it would exceed the limit.
func (e *extraCounters) of(name string, limit int) *runCounter {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.byName == nil {
		e.byName = map[string]*runCounter{}
	}

	if e.byName[name] == nil && len(e.byName) < limit {
		e.byName[name] = &runCounter{byShard: paired.NewCounter()}
	}

	return e.byName[name]
}

// noteUnserved counts the refusals that a release can cause: it has poisoned the process, cannot read it,
// or does not accept the message. Segue's own refusals, as for a missing process or low memory, are ignored.
func (s *Stats) noteUnserved(shard segue.ShardID, addr segue.Address, message string, code segue.Code, detail string) {
	failed := code == segue.ErrPoisoned.Code() || code == segue.ErrKindNotServed.Code()
	if !failed && code != segue.ErrUnknownMessage.Code() && code != segue.ErrBadRequest.Code() {
		return
	}

	name := addr.Kind + "." + message
	if s.Rollout != nil && s.Rollout.Arrives(name) { // such refusals would excuse a new handler that fails
		return
	}

	var counter *runCounter

	if k := s.kinds[addr.Kind]; k != nil && k.Handlers[message] != nil {
		counter = s.runs[k.Handlers[message].ID]
	} else {
		counter = s.extra.of(wire.Clip(name, maxSample), maxUnknownMessages)
	}

	switch text := wire.Clip(detail, maxSample); {
	case counter == nil:
	case s.Rollout != nil && s.Rollout.Removed(name):
		counter.byShard.Leftover(shard, &text)
	case failed:
		counter.byShard.Fail(shard, &text)
	default:
		counter.byShard.Reject(shard, &text)
	}
}

// ShardCounters returns the counters that gates compare, by name. It first adds the timeouts that hung handlers
// have caused.
func (s *Stats) ShardCounters() map[string]*paired.Counter {
	s.countHangs()

	for _, k := range s.kinds {
		for _, m := range k.Handlers {
			if m.Waits() {
				s.runs[m.ID].byShard.Calls()
			}
		}
	}

	all := s.counters()

	s.extra.mu.Lock()
	maps.Copy(all, s.extra.byName)
	s.extra.mu.Unlock()

	counters := make(map[string]*paired.Counter, len(all))
	for name, c := range all {
		counters[name] = c.byShard
	}

	return counters
}

func (s *Stats) ageCounters(elapsed time.Duration) {
	for _, c := range s.ShardCounters() {
		c.Age(elapsed)
	}
}
