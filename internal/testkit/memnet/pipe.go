package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// A pipe is one direction of a connection.
type pipe struct {
	mu   sync.Mutex // guards the fields below
	wake sync.Cond  // on mu; broadcast after each change that can unblock a read or write

	data    []byte   // Invariant: at most StreamBuffer bytes.
	flights []flight // the parts of data that have not arrived yet, in order
	flying  int      // total bytes in flights
	failed  error    // if set, all reads and writes return this error
	// While cut is set, the link is down: the reader gets no data, EOF or reset.
	cut        bool
	ended      bool  // the writer closed
	cause      error // why it ended; nil is a plain close
	abandoned  bool  // the reader closed
	readUntil  deadline
	writeUntil deadline
	readerDone bool // SetReadDeadline and Read fail
	writerDone bool // SetWriteDeadline and Write fail
}

// A flight is a run of written bytes that becomes readable at a given time.
type flight struct {
	sent, at time.Time
	bytes    int
}

func newPipe() *pipe {
	p := &pipe{}
	p.wake.L = &p.mu
	p.readUntil.wake = &p.wake
	p.writeUntil.wake = &p.wake

	return p
}

func (p *pipe) read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for {
		switch {
		case p.readerDone:
			return 0, net.ErrClosed
		case p.failed != nil:
			return 0, p.failed
		case p.readUntil.expired:
			return 0, os.ErrDeadlineExceeded
		case len(b) == 0:
			return 0, nil
		case p.cut:
		case p.ended && p.cause != nil:
			return 0, p.cause
		case len(p.data) > p.flying:
			n := copy(b, p.data[:len(p.data)-p.flying])
			p.data = p.data[n:]
			p.wake.Broadcast()

			return n, nil
		case p.ended && len(p.data) == 0:
			return 0, io.EOF
		}

		p.wake.Wait()
	}
}

// write buffers b, which becomes readable after the latency.
func (p *pipe) write(b []byte, latency time.Duration) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for n := 0; ; {
		switch {
		case p.writerDone:
			return n, net.ErrClosed
		case p.failed != nil:
			return n, p.failed
		case p.writeUntil.expired:
			return n, os.ErrDeadlineExceeded
		case p.abandoned && !p.cut:
			return n, syscall.EPIPE
		case n == len(b):
			return n, nil
		}

		if room := StreamBuffer - len(p.data); room > 0 {
			chunk := b[n:min(n+room, len(b))]
			p.data = append(p.data, chunk...)
			n += len(chunk)

			if latency > 0 || p.flying > 0 {
				p.flyLocked(len(chunk), latency)
			} else {
				p.wake.Broadcast()
			}

			continue
		}

		p.wake.Wait()
	}
}

// flyLocked delays the bytes just written by the latency. They never overtake earlier bytes.
func (p *pipe) flyLocked(bytes int, latency time.Duration) {
	at := time.Now().Add(latency)
	if len(p.flights) > 0 && p.flights[len(p.flights)-1].at.After(at) {
		at = p.flights[len(p.flights)-1].at
	}

	p.flights = append(p.flights, flight{time.Now(), at, bytes})
	p.flying += bytes

	if len(p.flights) == 1 {
		time.AfterFunc(latency, p.land)
	}
}

// land makes the flights that are due readable.
func (p *pipe) land() {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := time.Now()
	for len(p.flights) > 0 && !p.flights[0].at.After(now) {
		p.flying -= p.flights[0].bytes
		p.flights = p.flights[1:]
	}

	p.wake.Broadcast()

	if len(p.flights) > 0 {
		time.AfterFunc(p.flights[0].at.Sub(now), p.land)
	}
}

// holds reports whether the pipe has undelivered data.
func (p *pipe) holds() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.data) > 0
}

// delays reports whether some data has been in flight for at least a time.
func (p *pipe) delays(limit time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.flights) > 0 && time.Since(p.flights[0].sent) >= limit
}

// fail makes all reads and writes return err.
func (p *pipe) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.failed = err
	p.wake.Broadcast()
}

// closeReader closes the reading end and reports whether it was open.
func (p *pipe) closeReader() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	first := !p.readerDone
	p.readerDone, p.abandoned = true, true
	p.readUntil.setLocked(time.Time{})
	p.wake.Broadcast()

	return first
}

func (p *pipe) closeWriter(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.writerDone {
		return
	}

	p.writerDone = true
	p.ended = true
	p.cause = cause
	p.writeUntil.setLocked(time.Time{})
	p.wake.Broadcast()
}

func (p *pipe) setCut(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.cut = cut
	p.wake.Broadcast()
}

func (p *pipe) setReadDeadline(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.readerDone {
		return false
	}

	p.readUntil.setLocked(t)

	return true
}

func (p *pipe) setWriteDeadline(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.writerDone {
		return false
	}

	p.writeUntil.setLocked(t)

	return true
}
