package mux_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/release/traffic/mux"
)

const (
	budget      = 4 << 20
	window      = 128 << 10
	messageSize = 32 << 10
)

// An end is one end of a stream, with the events that it has received.
type end struct {
	*mux.Stream

	signals chan string
	broken  atomic.Bool
}

func newEnd() *end { return &end{signals: make(chan string, 10)} }

func (e *end) Signal(message []byte) { e.signals <- string(message) }

func (e *end) Broken() { e.broken.Store(true) }

// A connection has both ends of a pipe.
type connection struct {
	t        *testing.T
	dialer   *mux.Conn
	accepted chan *end
}

func connect(t *testing.T, acceptorBudget *mux.Budget) *connection {
	t.Helper()

	near, far := net.Pipe()
	c := &connection{t: t, dialer: mux.New(near, newBudget()), accepted: make(chan *end, 1)}

	go c.dialer.Run(nil)
	go mux.New(far, acceptorBudget).Run(func(s *mux.Stream, _ []byte) mux.Handler {
		e := newEnd()
		e.Stream = s
		c.accepted <- e

		return e
	})

	t.Cleanup(c.dialer.Close)
	synctest.Wait()

	return c
}

func newBudget() *mux.Budget { return &mux.Budget{Bytes: func() int { return budget }} }

func frame(message string) []byte { return append(make([]byte, mux.HeaderSize), message...) }

func (c *connection) open() (near, far *end) {
	c.t.Helper()

	near = newEnd()
	stream, err := c.dialer.Open(frame("open"), near)
	fleettest.Must(c.t, err)

	near.Stream = stream

	return near, <-c.accepted
}

// fill returns how much can be sent without waiting for the receiver.
func fill(e *end, borrow bool) (sent int) {
	impatient := make(chan struct{})
	close(impatient)

	for sent < 10*budget && e.Send(make([]byte, mux.HeaderSize+messageSize), borrow, impatient) == nil {
		sent += messageSize
	}

	return sent
}

func wantAbout(t *testing.T, what string, got, want int) {
	t.Helper()

	if got > want || got < want-2*messageSize {
		t.Errorf("%s: %d bytes were sent, want about %d", what, got, want)
	}
}

func TestUnreadMessagesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newBudget())

		plain, _ := c.open()
		wantAbout(t, "without borrowing", fill(plain, false), window)

		first, _ := c.open()
		wantAbout(t, "with the whole allowance", fill(first, true), window+budget)

		second, far := c.open()
		wantAbout(t, "after the allowance is used up", fill(second, true), window)

		go func() {
			for _, err := far.Receive(nil); err == nil; _, err = far.Receive(nil) {
			}
		}()

		for range 100 { // the stalled streams do not block this one
			fleettest.Must(t, second.Send(make([]byte, mux.HeaderSize+messageSize), true, nil))
		}
	})
}

func TestConnectionsShareTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared := newBudget()
		all := []*connection{connect(t, shared), connect(t, shared)}

		time.Sleep(3 * time.Second)

		for _, c := range all {
			near, _ := c.open()
			wantAbout(t, "on one of two connections", fill(near, true), window+budget/2)
		}
	})
}

// The allowance must return however a stream ends, or the connection would get slower with each abandoned transfer.
func TestAllowanceReturns(t *testing.T) {
	for name, finish := range map[string]func(near, far *end){
		"finished unread": func(_, far *end) { far.Finish(frame("")) },
		"reset by the sender": func(near, far *end) {
			near.Close()
			synctest.Wait()
			far.Close()
		},
		"partly read": func(_, far *end) {
			for range 10 {
				far.Receive(nil)
			}

			far.Close()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := connect(t, newBudget())

			for range 3 {
				near, far := c.open()
				wantAbout(t, name, fill(near, true), window+budget)
				finish(near, far)
				time.Sleep(3 * time.Second)
			}
		})
	}
}

func TestFinishedStreamKeepsItsAllowanceUntilRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := connect(t, newBudget())

		near, far := c.open()
		sent := fill(far, true)
		far.Finish(frame("last"))
		time.Sleep(3 * time.Second)

		_, next := c.open()
		wantAbout(t, "beside an unread response", fill(next, true), window)

		var all []byte

		m, err := near.Receive(nil)
		for ; err == nil; m, err = near.Receive(nil) {
			all = append(all, m...)
		}

		if len(all) != sent+len("last") || !bytes.HasSuffix(all, []byte("last")) || !errors.Is(err, io.EOF) {
			t.Errorf("received %d bytes and %v, want %d and EOF", len(all), err, sent+len("last"))
		}
	})
}

func TestSignalOvertakesUnreadMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := connect(t, newBudget()).open()
		fill(near, true)
		near.Stream.Signal(frame("stop"))

		if got := <-far.signals; got != "stop" {
			t.Errorf("the signal is %q", got)
		}
	})
}

func TestSilentPeerBreaksStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go io.Copy(io.Discard, far)

		conn, e := mux.New(near, newBudget()), newEnd()
		go conn.Run(nil)

		stream, err := conn.Open(frame("open"), e)
		fleettest.Must(t, err)

		began := time.Now()
		if _, err := stream.Receive(nil); !errors.Is(err, mux.ErrBroken) || !e.broken.Load() || time.Since(began) != 10*time.Second {
			t.Errorf("Receive returned %v after %v, want ErrBroken after 10 s", err, time.Since(began))
		}

		if _, err := conn.Open(frame("open"), e); !errors.Is(err, mux.ErrBroken) {
			t.Errorf("Open returned %v, want ErrBroken", err)
		}
	})
}

func TestIdleConnectionStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := connect(t, newBudget()).open()
		time.Sleep(time.Hour)

		if near.broken.Load() || far.broken.Load() {
			t.Error("the stream broke")
		}
	})
}

func FuzzRun(f *testing.F) {
	f.Add([]byte("\x01\x00\x00\x00\x01\x00\x00\x00\x01a\x03\x00\x00\x00\x01\x00\x00\x00\x02bc\x06\x00\x00\x00\x01\x00\x00\x00\x00"))

	f.Fuzz(func(t *testing.T, input []byte) {
		near, far := net.Pipe()

		go io.Copy(io.Discard, far)
		go func() {
			far.Write(input)
			far.Close()
		}()

		if err := mux.New(near, newBudget()).Run(func(*mux.Stream, []byte) mux.Handler { return ignored{} }); err == nil {
			t.Error("Run returned no reason")
		}
	})
}

type ignored struct{}

func (ignored) Signal([]byte) {}

func (ignored) Broken() {}

// A recorder keeps what is written to a connection.
type recorder struct {
	net.Conn

	written *bytes.Buffer
}

func (r recorder) Write(p []byte) (int, error) {
	r.written.Write(p)

	return r.Conn.Write(p)
}

func TestGolden(t *testing.T) {
	var dialed, accepted bytes.Buffer

	synctest.Test(t, func(*testing.T) {
		near, far := net.Pipe()
		dialer := mux.New(recorder{near, &dialed}, newBudget())

		defer dialer.Close()

		go dialer.Run(nil)
		go mux.New(recorder{far, &accepted}, newBudget()).Run(func(s *mux.Stream, _ []byte) mux.Handler {
			go func() {
				time.Sleep(time.Millisecond) // the window fills meanwhile

				for range 3 {
					s.Receive(nil)
				}

				s.Finish(frame("last"))
			}()

			return ignored{}
		})

		synctest.Wait()

		first, _ := dialer.Open(frame("open"), ignored{})
		first.Signal(frame("signal"))
		first.Send(make([]byte, mux.HeaderSize+window), false, nil)
		first.Send(frame("borrowed"), true, nil)
		time.Sleep(time.Second)
		first.Send(frame("own"), false, nil)
		first.Receive(nil)

		second, _ := dialer.Open(frame(""), ignored{})
		second.Close()
		time.Sleep(time.Second / 2)
	})

	wiretest.Golden(t, "dialer", bytes.Replace(dialed.Bytes(), make([]byte, window), nil, 1))
	wiretest.Golden(t, "acceptor", accepted.Bytes())
}
