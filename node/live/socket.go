package live

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node"
)

const (
	heartbeat   = 5 * time.Second
	maxSilence  = 3 * heartbeat // a page that does not answer, or does not read, for this long is disconnected
	maxBuffered = 16 << 10      // bytes of a message that are copied, to be sent as one frame
)

var writeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// A socket is the connection of one page. It has no send queue: each request writes for itself, so a slow page
// holds back only its own subscriptions.
type socket struct {
	h       *Handler
	request *http.Request
	conn    *websocket.Conn
	writing chan struct{} // a lock, so that only one message at a time is buffered
	silent  atomic.Int32  // heartbeats since the page's last frame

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
		h: h, request: r, conn: conn, writing: make(chan struct{}, 1), memory: membudget.Claim{Pool: h.node.Memory},
		subscriptions: map[uint32]context.CancelCauseFunc{}, lastCalls: map[segue.Address]chan struct{}{},
	}
}

// serve runs the socket until it is closed.
func (s *socket) serve(ctx context.Context) {
	defer s.conn.CloseNow() //nolint:errcheck // it may be closed already

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	s.send(ctx, 0, eventOf(eventHello, fmt.Appendf(nil, `{"calls":%d,"bytes":%d}`, maxCalls, s.h.cfg.MaxFrameBytes)))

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
		_, text, err := s.conn.Read(ctx)
		if err != nil {
			return
		}

		s.silent.Store(0)

		f, err := parseFrame(text)
		if err != nil {
			_ = s.conn.Close(websocket.StatusPolicyViolation, err.Error())

			return
		}

		s.dispatch(ctx, f)
	}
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
		s.report(ctx, f.ID, eventEnd, err)
	}
}

// beat sends a heartbeat, and reports whether the page is alive. It is a message, because a script cannot see a ping.
func (s *socket) beat(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()

	missed := s.silent.Add(1)

	return time.Duration(missed)*heartbeat <= maxSilence && s.conn.Write(ctx, websocket.MessageText, []byte("0\n")) == nil
}

// redirect makes the page continue on another node.
func (s *socket) redirect() { _ = s.conn.Close(websocket.StatusServiceRestart, "") }

// send writes the events of one request as one message, unless ctx has ended. It reports whether the write succeeded.
func (s *socket) send(ctx context.Context, id uint32, events ...[]byte) bool {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()

	if ctx.Err() != nil {
		return false
	}

	buffer := writeBuffers.Get().(*[]byte)
	defer writeBuffers.Put(buffer)

	*buffer = append(strconv.AppendUint((*buffer)[:0], uint64(id), 10), '\n')

	// Canceling a write would close the whole socket. The heartbeat ends one that stalls.
	ctx = context.WithoutCancel(ctx)

	for i, event := range events {
		if len(*buffer)+len(event) > maxBuffered {
			return s.writeFragments(ctx, append([][]byte{*buffer}, events[i:]...))
		}

		*buffer = append(*buffer, event...)
	}

	return s.conn.Write(ctx, websocket.MessageText, validText(*buffer)) == nil
}

// writeFragments writes one message without copying its parts, which many pages may share.
func (s *socket) writeFragments(ctx context.Context, parts [][]byte) bool {
	w, err := s.conn.Writer(ctx, websocket.MessageText)

	for i := 0; err == nil && i < len(parts); i++ {
		_, err = w.Write(validText(parts[i]))
	}

	return err == nil && w.Close() == nil
}

// validText replaces invalid UTF-8, which a json.RawMessage may hold. A browser would close the socket on it after each reconnect.
func validText(text []byte) []byte {
	if utf8.Valid(text) {
		return text
	}

	return bytes.ToValidUTF8(text, []byte("\uFFFD"))
}
