package parking

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
)

// StopLosses collects the processes that a stopping node cannot hand off. The Raft log accepts one report per
// shard and incarnation, so they are recorded together after the drain.
type StopLosses struct {
	log *slog.Logger

	mu        sync.Mutex // guards the field below
	processes map[segue.Address]bool
}

// Add records and logs a lost process, once.
func (l *StopLosses) Add(process segue.Address, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !l.processes[process] {
		l.processes[process] = true
		l.log.Error("a process cannot be handed over and is lost", "process", process.String(), "because", reason)
	}
}

// NewStopLosses returns an empty collection.
func NewStopLosses(log *slog.Logger) *StopLosses {
	return &StopLosses{log: log, processes: map[segue.Address]bool{}}
}

// List returns the lost processes.
func (l *StopLosses) List() []segue.Address {
	l.mu.Lock()
	defer l.mu.Unlock()

	return slices.Collect(maps.Keys(l.processes))
}
