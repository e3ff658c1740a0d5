package handoff

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/handoff/internal/retransmit"
)

// A resumable connection either resumes without a gap or fails.
func TestLineWithAGapIsOver(t *testing.T) {
	for name, tt := range map[string]struct {
		has  uint64 // bytes that the peer had received at the break
		want error
	}{
		"all":           {has: 300},
		"some":          {has: 250},
		"less than all": {has: 10, want: errGap},
		"too much":      {has: 400, want: errGap},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := net.Pipe()
			next, other := net.Pipe()
			l := newResumableConn(near, time.Minute)
			l.sent.Limit = 100
			l.renewed = func() {}
			l.renew = func(uint64) (net.Conn, uint64, error) { return next, tt.has, nil }

			go func() {
				_, _ = io.CopyN(io.Discard, far, 300)
				_ = far.Close()
			}()

			for range 10 {
				if _, err := l.Write(make([]byte, 30)); err != nil {
					t.Fatal(err)
				}
			}

			read := make(chan error, 1)

			go func() { // detects the broken connection
				_, err := l.Read(make([]byte, 1))
				read <- err
			}()

			repeated := make(chan int, 1)

			go func() {
				n, _ := io.ReadFull(other, make([]byte, 301-min(tt.has, 300)))
				repeated <- n
			}()

			if _, err := l.Write([]byte{1}); (err == nil) != (tt.want == nil) {
				t.Errorf("Write = %v, want %v", err, tt.want)
			}

			l.end(nil)
			_ = other.Close()

			if n := <-repeated; tt.want == nil && n != 301-int(tt.has) {
				t.Errorf("%d bytes arrived on the next connection, want %d", n, 301-tt.has)
			}

			if err := <-read; err == nil {
				t.Error("Read succeeded without data")
			}
		})
	}
}

// Only the reader reconnects, so a writer must not wait for a new connection once the reader has exited.
func TestLineThatNobodyReads(t *testing.T) {
	for _, first := range []string{"the reader ends", "the connection breaks"} {
		t.Run(first+" first", func(t *testing.T) {
			near, far := net.Pipe()
			l := newResumableConn(near, time.Minute)
			l.renew = func(uint64) (net.Conn, uint64, error) { return nil, 0, io.EOF }

			if first == "the reader ends" {
				l.endReading()
			}

			_ = far.Close()
			wrote := make(chan error, 1)

			go func() {
				_, err := l.Write([]byte{1})
				wrote <- err
			}()

			if first != "the reader ends" {
				l.endReading()
			}

			select {
			case err := <-wrote:
				if err == nil {
					t.Error("Write succeeded without a connection")
				}
			case <-time.After(10 * time.Second):
				t.Fatal("Write waits for ever")
			}
		})
	}
}

// If a connection breaks while the buffer is full, later writes must not evict the bytes to retransmit.
func TestLineRepeatsAllThatIsKept(t *testing.T) {
	const most, written, more = 100 << 10, 200 << 10, 60 << 10

	near, far := net.Pipe()
	next, other := net.Pipe()
	l := newResumableConn(near, time.Minute)
	l.sent.Limit = most
	l.renewed = func() {}
	l.renew = func(uint64) (net.Conn, uint64, error) { return next, written - most, nil }

	go func() { _, _ = io.CopyN(io.Discard, far, written) }()

	if _, err := l.Write(make([]byte, written)); err != nil {
		t.Fatal(err)
	}

	l.lose(near, io.EOF)

	if err := l.resume(); err != nil {
		t.Fatal(err)
	}

	repeated := make(chan int, 1)

	go func() {
		n, _ := io.ReadFull(other, make([]byte, most+more))
		repeated <- n
	}()

	if _, err := l.Write(make([]byte, more)); err != nil {
		t.Errorf("Write = %v, want nil", err)
	}

	l.end(nil)

	if n := <-repeated; n != most+more {
		t.Errorf("%d bytes arrived on the next connection, want %d", n, most+more)
	}
}

// slowWriter is a connection that runs a callback before Write returns.
type slowWriter struct {
	net.Conn

	meanwhile func()
}

func (c *slowWriter) Write(b []byte) (int, error) {
	c.meanwhile()

	return len(b), nil
}

// Acknowledged bytes are discarded even before the writer has recorded them as written. The writer must not look
// for them then.
func TestLineIsConfirmedAheadOfItsWriter(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		bytes int
		lost  bool
		want  error
	}{
		"and goes on":           {bytes: 10},
		"and is lost":           {bytes: 10, lost: true, want: protocol.ErrSilent},
		"beyond what was taken": {bytes: 2 * len(retransmit.Block{}), want: segue.ErrBadRequest},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			near, far := net.Pipe()
			defer far.Close()

			conn := &slowWriter{Conn: near}
			l := newResumableConn(conn, time.Minute)
			l.renew = func(uint64) (net.Conn, uint64, error) { return nil, 0, errDeserted }

			defer l.end(nil)

			conn.meanwhile = func() {
				if err := l.confirmed(uint64(tt.bytes)); err != nil {
					t.Error(err)
				}

				if tt.lost {
					l.lose(conn, protocol.ErrSilent)
					l.resume()
				}
			}

			if _, err := l.Write(make([]byte, tt.bytes)); !errors.Is(err, tt.want) {
				t.Errorf("Write() = %v, want %v", err, tt.want)
			}
		})
	}
}
