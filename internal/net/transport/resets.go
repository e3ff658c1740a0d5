package transport

import (
	"errors"
	"io"
	"maps"
	"sync"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
)

// resets counts, for each node, the outbound connections that were reset soon after their dials.
type resets struct {
	mu      sync.Mutex // guards the field below
	streaks map[segue.NodeID]streak
}

// A streak is a series of resets on the direct route.
type streak struct {
	count int
	last  time.Time
}

func (s streak) expired(now time.Time) bool {
	if s.count >= maxResets {
		return now.Sub(s.last) >= slowTTL
	}

	return now.Sub(s.last) >= resetTTL
}

// repeated reports whether the direct route to a node keeps resetting connections.
func (r *resets) repeated(node segue.NodeID, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.streaks[node]

	return s.count >= maxResets && !s.expired(now)
}

// note records an error of a connection whose dial began at dialled.
func (r *resets) note(node segue.NodeID, relayed bool, dialled, now time.Time, err error) {
	ended := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) // a relay passes a reset on as EOF
	reset := errors.Is(err, syscall.ECONNRESET) || (relayed && ended)

	if !reset || now.Sub(dialled) >= shortLife {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	maps.DeleteFunc(r.streaks, func(_ segue.NodeID, s streak) bool { return s.expired(now) })

	switch s := r.streaks[node]; {
	case dialled.Before(s.last): // one event, such as a crash, resets all open connections
	case s.count >= maxResets: // the relays did no better, and their handshakes take longer
		r.streaks[node] = streak{last: now}
	case !relayed:
		r.streaks[node] = streak{count: s.count + 1, last: now}
	}
}
