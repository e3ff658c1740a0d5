package memnet

import (
	"slices"
	"sync"
)

// Locks simulates the liveness locks of a machine that runs one node at a time. The zero value is an empty lock
// directory. A network that embeds it lets a restarted node prove its predecessor's death.
type Locks struct {
	mu     sync.Mutex // guards the field below
	starts []uint64
}

// HoldLock records the start token of a new run, and so the end of all earlier ones.
func (l *Locks) HoldLock(start uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.starts = append(l.starts, start)
}

// LockReleased reports whether a run held a lock here and has ended.
func (l *Locks) LockReleased(start uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	i := slices.Index(l.starts, start)

	return i >= 0 && i < len(l.starts)-1
}
