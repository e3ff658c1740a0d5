package transport

import (
	"net"
	"sync"
)

// pendingConns tracks the inbound connections that have not finished their introduction, in order of arrival.
type pendingConns struct {
	max int

	mu      sync.Mutex // guards the fields below
	next    uint64
	waiting map[uint64]*pendingConn
	closed  bool
}

type pendingConn struct {
	number uint64 // position in the order of arrival
	raw    net.Conn

	evicted bool // guarded by pendingConns.mu
}

func newPendingConns(limit int) *pendingConns {
	return &pendingConns{max: limit, waiting: make(map[uint64]*pendingConn)}
}

// add registers raw, and evicts the oldest connection if there are too many. It returns nil after close.
func (s *pendingConns) add(raw net.Conn) *pendingConn {
	s.mu.Lock()

	if s.closed {
		s.mu.Unlock()

		return nil
	}

	n := &pendingConn{number: s.next, raw: raw}
	s.next++
	s.waiting[n.number] = n

	var oldest *pendingConn

	if len(s.waiting) > s.max {
		for _, o := range s.waiting {
			if oldest == nil || o.number < oldest.number {
				oldest = o
			}
		}

		oldest.evicted = true
		delete(s.waiting, oldest.number)
	}

	s.mu.Unlock()

	if oldest != nil {
		abort(oldest.raw)
	}

	return n
}

// remove unregisters n. It reports false if n was evicted or the set was closed.
func (s *pendingConns) remove(n *pendingConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.waiting, n.number)

	return !n.evicted && !s.closed
}

// wasEvicted reports whether n was closed in favor of a newer connection.
func (s *pendingConns) wasEvicted(n *pendingConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return n.evicted
}

func (s *pendingConns) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	return len(s.waiting)
}

// close aborts all pending connections and rejects later ones.
func (s *pendingConns) close() {
	s.mu.Lock()
	s.closed = true

	all := make([]*pendingConn, 0, len(s.waiting))
	for _, n := range s.waiting {
		all = append(all, n)
	}

	s.mu.Unlock()

	for _, n := range all {
		abort(n.raw)
	}
}

// abort resets a connection: unsent data is dropped, and the kernel keeps no state for it.
func abort(raw net.Conn) {
	if tcp, ok := raw.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // best effort: the connection is closed in any case
	}

	_ = raw.Close()
}
