package traffic_test

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// flood writes until that fails.
func flood(w io.Writer) (err error) {
	for chunk := make([]byte, 50_000); err == nil; {
		_, err = w.Write(chunk)
	}

	return err
}

// The differential test's clients always read. These handlers must get rid of one that does not.
func TestWriteDeadlineEndsAStalledResponse(t *testing.T) {
	t.Parallel()

	for name, write := range map[string]func(http.ResponseWriter) error{
		"set before": func(w http.ResponseWriter) error {
			http.NewResponseController(w).SetWriteDeadline(time.Now().Add(300 * time.Millisecond))

			return flood(w)
		},
		"set during the write": func(w http.ResponseWriter) error {
			var writing atomic.Bool

			writing.Store(true)

			go func() { // repeatedly, because the write may not be blocked yet
				for ; writing.Load(); time.Sleep(100 * time.Millisecond) {
					http.NewResponseController(w).SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
				}
			}()

			defer writing.Store(false)

			return flood(w)
		},
		"hijacked": func(w http.ResponseWriter) error {
			conn, _, _ := w.(http.Hijacker).Hijack()
			defer conn.Close()

			conn.SetWriteDeadline(time.Now().Add(300 * time.Millisecond))

			return flood(conn)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			failed := make(chan error, 1)
			p := newPair(t, func(w http.ResponseWriter, _ *http.Request) { failed <- write(w) }, nil).passAll()

			conn, err := (&tls.Dialer{Config: p.Client().Transport.(*http.Transport).TLSClientConfig}).DialContext(t.Context(), "tcp", p.Listener.Addr().String())
			fleettest.Must(t, err)

			defer conn.Close()

			io.WriteString(conn, "GET / HTTP/1.1\r\nHost: rooms.example\r\n\r\n")

			if err := <-failed; !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the write failed with %v, want a timeout", err)
			}
		})
	}
}

// A page on a slow link answers heartbeats while a large message to it is blocked.
func TestHijackedConnectionIsReadWhileAWriteIsBlocked(t *testing.T) {
	t.Parallel()

	heard := make(chan int64, 1)
	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) {
		conn, in, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()

		io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")

		go flood(conn)

		n, _ := io.CopyN(io.Discard, in, 1<<20)
		heard <- n
	}, nil).passAll()

	resp := p.open(http.MethodGet, "/", "", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"echo"}})
	defer resp.Body.Close()

	resp.Body.(io.Writer).Write(make([]byte, 1<<20))

	if got := <-heard; got != 1<<20 {
		t.Errorf("the handler read %d bytes", got)
	}
}

func TestBrokenLinkDoesNotCompleteAResponse(t *testing.T) {
	t.Parallel()

	p := newPair(t, func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, "the beginning")
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}, nil).passAll()

	resp := p.open(http.MethodGet, "/", "", nil)
	defer resp.Body.Close()

	p.cutLinks()

	if text, err := io.ReadAll(resp.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the client read %q and %v, want a broken response", text, err)
	}
}

// A long poll may write its status before it waits.
func TestWaitingResponseHoldsLittleMemory(t *testing.T) { //nolint:paralleltest // it measures the heap
	const polls, limit = 200, 40 << 10

	var waiting, clients sync.WaitGroup

	answer := make(chan struct{})
	p := newPair(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "[")
		waiting.Done()
		<-answer
	}, func(s *httptest.Server) { s.EnableHTTP2 = true }).passAll()

	defer clients.Wait()
	defer close(answer)

	before := liveHeap()

	waiting.Add(polls)

	for range polls {
		clients.Go(func() { p.send(http.MethodGet, "/", "", nil) })
	}

	waiting.Wait()

	if each := (liveHeap() - before) / polls; each > limit {
		t.Errorf("each request holds %d bytes on both nodes and its client, want at most %d", each, limit)
	}
}

func liveHeap() int {
	var stats runtime.MemStats

	runtime.GC()
	runtime.GC() // a pool keeps its buffers for one cycle
	runtime.ReadMemStats(&stats)

	return int(stats.HeapAlloc)
}
