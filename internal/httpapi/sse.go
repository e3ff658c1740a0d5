package httpapi

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// DisconnectSpread is the longest time over which a stopping node spreads the closing of its server-sent event
// responses, so that their clients do not all reconnect at once.
const DisconnectSpread = time.Second

const (
	disconnectStep = 5 * time.Millisecond // each connection adds this to the spread, so that few close at once
	finalWrite     = time.Second          // time that a stalled client gets before its write is aborted
)

// An sseConn is an open response of server-sent events. It has no queue and no goroutine of its own.
type sseConn struct {
	cancel context.CancelFunc

	// The channel busy is a lock for the fields below, and is held during writes. A goroutine that waited for a
	// sync.Mutex instead would keep the clock of testing/synctest from advancing.
	busy   chan struct{}
	out    sender
	beat   *time.Timer
	closed bool
}

// begin sends the headers and first bytes, and then heartbeats until end is called.
func (c *sseConn) begin(w http.ResponseWriter, first []byte) {
	c.busy <- struct{}{}
	defer func() { <-c.busy }()

	w.Header().Set(apiwire.HeaderHeartbeat, apiwire.WatchBeat.String())

	c.out = newSender(w, apiwire.TypeSSE)
	c.out.send(first)
	c.beat = time.AfterFunc(apiwire.WatchBeat, func() { c.send([]byte(beat)) })
}

// send writes without copying, and reports whether the connection is still open.
func (c *sseConn) send(parts ...[]byte) bool {
	c.busy <- struct{}{}
	defer func() { <-c.busy }()

	if c.closed {
		return false
	}

	c.out.send(parts...)
	c.beat.Reset(apiwire.WatchBeat)

	if c.out.err != nil {
		c.closed = true
		c.cancel()
	}

	return !c.closed
}

func (c *sseConn) end() {
	c.busy <- struct{}{}
	defer func() { <-c.busy }()

	c.closed = true

	if c.beat != nil {
		c.beat.Stop()
		c.out.done()
	}
}

// sseConns limits the number of a listener's server-sent event responses, and closes them when the listener stops.
type sseConns struct {
	limit   int
	admit   func() error        // may be nil
	count   func(delta float64) // may be nil
	closing <-chan struct{}

	mu    sync.Mutex // guards the fields below
	conns map[*sseConn]*http.ResponseController
	empty chan struct{} // closed when the last connection has ended
}

// open registers a connection, and returns it with a context that ends when it closes. The caller must pass the
// connection to release.
func (s *sseConns) open(w http.ResponseWriter, r *http.Request) (context.Context, *sseConn, error) {
	if s.admit != nil {
		if err := s.admit(); err != nil {
			w.Header().Set("Connection", "close") // an idle connection takes nearly as much memory as a follower

			return nil, nil, err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.conns) >= s.limit {
		return nil, nil, problem(segue.ErrRetry.Code(), "this node has reached its limit of %d watchers and followers", s.limit)
	}

	if len(s.conns) == 0 {
		s.conns, s.empty = map[*sseConn]*http.ResponseController{}, make(chan struct{})

		go s.closeOnStop(s.empty)
	}

	ctx, cancel := context.WithCancel(r.Context())
	c := &sseConn{cancel: cancel, busy: make(chan struct{}, 1)}
	s.conns[c] = http.NewResponseController(w)

	if conn, ok := ctx.Value(connKey{}).(net.Conn); ok {
		DetectPeerLoss(conn, eventWrite)
	}

	if s.count != nil {
		s.count(1)
	}

	return ctx, c, nil
}

func (s *sseConns) release(c *sseConn) {
	c.cancel()
	c.end()

	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.conns, c)

	if s.count != nil {
		s.count(-1)
	}

	if len(s.conns) == 0 {
		close(s.empty)
	}
}

// closeOnStop ends the connections at random times, and then aborts those that are still writing.
func (s *sseConns) closeOnStop(empty <-chan struct{}) {
	select {
	case <-empty:
		return
	case <-s.closing:
	}

	s.each(func(c *sseConn, _ *http.ResponseController) {
		spread := min(time.Duration(len(s.conns)-1)*disconnectStep, DisconnectSpread)
		time.AfterFunc(rand.N(spread+1), c.cancel)
	})

	for wait := DisconnectSpread + finalWrite; ; wait = finalWrite {
		select {
		case <-empty:
			return
		case <-time.After(wait):
		}

		s.each(func(c *sseConn, rc *http.ResponseController) {
			c.cancel()

			_ = rc.SetWriteDeadline(time.Now())
		})
	}
}

func (s *sseConns) each(visit func(*sseConn, *http.ResponseController)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for c, rc := range s.conns {
		visit(c, rc)
	}
}

// refuseStream answers a watcher or follower whose stream cannot begin. An EventSource gives up for good after any
// status but 200, so it gets a temporary refusal as an event. Browsers mark its requests as uncacheable.
func (g *gateway) refuseStream(w http.ResponseWriter, r *http.Request, err error) {
	p := g.problemOf(r, err)
	if p.RetryAfter == 0 || r.Header.Get("Cache-Control") != "no-cache" {
		WriteProblem(w, p)

		return
	}

	out := newSender(w, apiwire.TypeSSE)
	defer out.done()

	out.send(retryField(time.Duration(p.RetryAfter)*minReconnect), problemEvent(p))
}

// retryField tells an EventSource to reconnect after a random delay of one to four times the given one.
func retryField(least time.Duration) []byte {
	return fmt.Appendf(nil, "retry: %d\n\n", (least + rand.N(3*least)).Milliseconds())
}

func problemEvent(p admin.Problem) []byte {
	data, err := json.Marshal(p)
	if err != nil { // cannot happen: every field of a problem can be encoded
		data = []byte("{}")
	}

	return apiwire.Frame{Event: apiwire.EventProblem, Data: data}.Append(nil)
}
