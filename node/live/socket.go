package live

import (
	"context"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

const (
	heartbeat  = 5 * time.Second
	maxSilence = 4 * heartbeat // a page that sends nothing for this long has left three heartbeats unanswered
	// The write of a heartbeat may block for long although the page is reading: the buffers of a proxy and of the
	// kernel hold megabytes, and accept more only when a slow link has carried much of that.
	maxStall = 5 * time.Minute
	maxRead  = 1 << 10 // bytes of a frame that are awaited at once
)

// A socket is the connection of one page. It has no send queue: each request writes for itself, so a slow page
// holds back only its own subscriptions.
type socket struct {
	h       *Handler
	request *http.Request
	conn    *websocket.Conn
	opened  time.Time

	writing   chan struct{} // a lock, so that the pieces of an event are adjacent
	rejecting chan struct{} // a semaphore for the reports of requests that were not started
	silence   *time.Timer   // closes the socket

	mu            sync.Mutex // guards the fields below
	subscriptions map[uint32]context.CancelCauseFunc
	calls         int
	callBytes     int
	memory        membudget.Claim                 // covers the peak of callBytes, until no call is left
	lastCalls     map[segue.Address]chan struct{} // closed when the latest call to each process has ended
}

func newSocket(h *Handler, r *http.Request, conn *websocket.Conn) *socket {
	conn.SetReadLimit(int64(h.cfg.MaxFrameBytes))

	return &socket{
		h: h, request: r, conn: conn, opened: time.Now(),
		writing: make(chan struct{}, 1), rejecting: make(chan struct{}, maxCalls+h.cfg.MaxSubscriptions),
		memory:        membudget.Claim{Pool: h.node.Memory},
		subscriptions: map[uint32]context.CancelCauseFunc{}, lastCalls: map[segue.Address]chan struct{}{},
	}
}

// serve runs the socket until it is closed.
func (s *socket) serve(ctx context.Context) {
	defer s.conn.CloseNow() //nolint:errcheck // it may be closed already

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	s.silence = time.AfterFunc(maxSilence, cancel)
	defer s.silence.Stop()

	s.send(ctx, 0, s.h.hello)

	// Timers and shared notices supervise the socket, which saves the stack of a further goroutine.
	ignoreServer := s.h.notices.after(node.Stopping(ctx), func() {
		clock.Pause(ctx, rand.N(httpapi.DisconnectSpread))
		s.redirect()
	})
	defer ignoreServer()

	ignoreNode := s.h.notices.after(s.h.node.Router.Lifecycle.Stopped, s.redirect)
	defer ignoreNode()

	every(ctx, heartbeat, func() {
		if !s.beat(ctx) {
			cancel()
		}
	})
	s.read(ctx)
}

// every runs f after each pause until ctx ends, with no goroutine in between.
func every(ctx context.Context, pause time.Duration, f func()) {
	release := make(chan func() bool, 1)

	timer := time.AfterFunc(pause, func() {
		(<-release)()
		f()
		every(ctx, pause, f)
	})

	release <- context.AfterFunc(ctx, func() { timer.Stop() })
}

func (s *socket) read(ctx context.Context) {
	// The burst lets a page resume all its subscriptions at once.
	limiter := rate.NewLimiter(rate.Limit(s.h.cfg.Rate), s.h.cfg.Rate+s.h.cfg.MaxSubscriptions)

	for limiter.Wait(ctx) == nil {
		_, r, err := s.conn.Reader(ctx)
		if err != nil {
			return
		}

		text, err := io.ReadAll(progressReader{r, s.silence})
		if err != nil {
			return
		}

		f, err := parseFrame(text)
		if err != nil {
			_ = s.conn.Close(websocket.StatusPolicyViolation, err.Error())

			return
		}

		s.dispatch(ctx, f)
	}
}

// A progressReader restarts a socket's silence timer as a frame arrives. On a slow link, the page's answers to
// heartbeats wait behind that frame.
type progressReader struct {
	frame   io.Reader
	silence *time.Timer
}

// Read implements [io.Reader].
func (r progressReader) Read(p []byte) (int, error) {
	r.silence.Reset(maxSilence)

	return r.frame.Read(p[:min(len(p), maxRead)]) // it waits until its argument is full
}

func (s *socket) dispatch(ctx context.Context, f *frame) {
	var err error

	switch f.Op {
	case opCall:
		err = s.startCall(ctx, f)
	case opFollow, opWatch:
		err = s.subscribe(ctx, f)
	case opCancel:
		s.unsubscribe(f.ID)
	case opPong:
	}

	if err != nil {
		s.count(f, routestats.Run{}, err)
		s.reject(ctx, f.ID, err)
	}
}

// reject reports a request that was not started. The report may wait behind a long answer, and meanwhile the socket
// must be read, or the page would seem silent.
func (s *socket) reject(ctx context.Context, id uint32, err error) {
	select {
	case s.rejecting <- struct{}{}:
		go func() {
			s.report(ctx, id, eventEnd, err)
			<-s.rejecting
		}()
	case <-ctx.Done():
	}
}

// beat sends a heartbeat, and reports whether it was written. It is a message, because a script cannot see a ping.
func (s *socket) beat(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxStall)
	defer cancel()

	return s.conn.Write(ctx, websocket.MessageText, []byte("0\n")) == nil
}

// redirect makes the page continue on another node.
func (s *socket) redirect() { _ = s.conn.Close(websocket.StatusServiceRestart, "") }
