// Package incident remembers recent failures of a node's processes that their states cannot record, because no
// turn ran or the turn was rolled back.
package incident

import (
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

// retention is how long an incident counts as recent.
const retention = 2 * time.Minute

// A Key identifies an incident.
type Key struct {
	Process segue.Address
	Subject string
}

// A Log is a set of incidents. It is safe for concurrent use, and the zero value is empty.
type Log struct {
	mu      sync.Mutex // guards the fields below
	noted   map[Key]time.Time
	pruneAt int // size at which old incidents are next dropped
}

// Note records an incident.
func (l *Log) Note(k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.noted == nil {
		l.noted = map[Key]time.Time{}
	}

	if len(l.noted) >= l.pruneAt {
		maps.DeleteFunc(l.noted, func(_ Key, at time.Time) bool { return time.Since(at) >= retention })
		l.pruneAt = 2 * len(l.noted)
	}

	l.noted[k] = time.Now()
}

// Recent reports whether an incident was noted in the last two minutes.
func (l *Log) Recent(k Key) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return time.Since(l.noted[k]) < retention
}

// Forget removes an incident.
func (l *Log) Forget(k Key) {
	l.mu.Lock()
	defer l.mu.Unlock()

	delete(l.noted, k)
}
