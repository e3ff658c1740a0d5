package turnstats

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Host is what the statistics need of a [host.Host].
type Host interface {
	Running(least time.Duration) []handoff.Busy
	Workers() map[segue.Address]string
	Poisoned() map[segue.Address]string
	DeadLetterCounts() map[segue.Address]int
}

// A Rollout explains calls of messages, named as "kind.message", that this release lacks.
type Rollout interface {
	// Arrives reports whether the message belongs to the release that replaces this one.
	Arrives(message string) bool
	// Removed reports whether it comes from pages of the release that this one replaces.
	Removed(message string) bool
}

// Stats holds the statistics of one node. It is safe for concurrent use.
type Stats struct {
	// Rollout is optional.
	Rollout Rollout

	host   Host
	kinds  map[string]*kind.Kind
	shards func() uint32 // returns the cluster's number of shards
	now    clock.Clock
	log    *slog.Logger

	runs     []*runCounter                        // by kind.FuncID
	profiles [maxProfiles]atomic.Pointer[profile] // one for each ranking in progress
	watch    atomic.Pointer[writeWatch]           // nil unless writes are being observed
	watchdog watchdog
	hangs    hangs
	extra    extraCounters
}

// New returns empty statistics. The host must be given their [Stats.Observer].
func New(h Host, kinds kind.Set, shards func() uint32, now clock.Clock, log *slog.Logger) *Stats {
	return &Stats{host: h, kinds: kinds.Kinds, shards: shards, now: now, log: log, runs: newRunCounters(kinds.Funcs)}
}

// Observer returns the functions that feed the statistics.
func (s *Stats) Observer() host.Observer {
	return host.Observer{
		Writing:   func(addr segue.Address) { s.watch.Load().add(addr) },
		Succeeded: func(shard segue.ShardID, id kind.FuncID) { s.runs[id].byShard.Succeed(shard) },
		Failed: func(shard segue.ShardID, id kind.FuncID, text string, declared bool) {
			s.runs[id].fail(shard, text, declared)
		},
		Panicked: func(id kind.FuncID, text string) { s.runs[id].byShard.Panic(wire.Clip(text, maxSample)) },
		Unserved: s.noteUnserved,
		Ended:    s.observe,
		Refused:  s.noteRefusal,
	}
}
