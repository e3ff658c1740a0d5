package mux

import (
	"errors"
	"io"
)

// The sizes of flow control, in bytes. They are part of the wire format.
const (
	window      = 128 << 10 // a stream may send while less than this is unread
	messageCost = 64        // counts for each message besides its bytes
)

// Errors of streams.
var (
	ErrBroken   = errors.New("the link to the other node is broken")
	ErrCanceled = errors.New("the wait for the other node was canceled")
	ErrTooLarge = errors.New("the message is too large for a link")
)

type message struct {
	frame  frameType
	bytes  []byte
	buffer *Buffer // holds bytes, unless the message is small
}

func cost(bytes []byte) int { return len(bytes) + messageCost }

// A Stream is one exchange of messages. One goroutine at a time may send, and another receive. The methods that send take a
// frame: a message behind [HeaderSize] free bytes. They do not keep it.
type Stream struct {
	conn               *Conn
	id                 uint32
	handler            Handler
	readable, writable chan struct{}

	// The fields below are guarded by conn.mu.
	queue   []message
	current message // the latest result of Receive
	unread  int     // sent within the window, and not credited yet
	owed    int     // received within the window and read, but not credited yet
	err     error   // why no more messages arrive or leave
}

func wake(waiter chan<- struct{}) {
	select {
	case waiter <- struct{}{}:
	default:
	}
}

// push queues a message. The caller holds conn.mu.
func (s *Stream) push(m message) {
	s.queue = append(s.queue, m)
	wake(s.readable)

	if m.frame == frameLast {
		delete(s.conn.streams, s.id)
		s.end(io.EOF)
	}
}

// end wakes the goroutines that wait for the stream. The caller holds conn.mu.
func (s *Stream) end(err error) {
	if s.err == nil {
		s.err = err
	}

	wake(s.readable)
	wake(s.writable)
}

// fail breaks the stream. The handler learns of that before any goroutine gets an error.
func (s *Stream) fail() {
	s.handler.Broken()

	s.conn.mu.Lock()
	defer s.conn.mu.Unlock()

	s.end(ErrBroken)
}

// Receive returns the next message, which is valid until the next call. After the last one, it returns [io.EOF] if the
// peer has finished the stream. It returns [ErrCanceled] if cancel is closed while it waits.
func (s *Stream) Receive(cancel <-chan struct{}) ([]byte, error) {
	s.release()

	for c := s.conn; ; {
		c.mu.Lock()

		if len(s.queue) > 0 {
			m := s.queue[0]
			s.queue[0] = message{}
			s.current, s.queue = m, s.queue[1:]
			c.mu.Unlock()

			return m.bytes, nil
		}

		err := s.err
		c.mu.Unlock()

		if err != nil {
			return nil, err
		}

		select {
		case <-s.readable:
		case <-cancel:
			return nil, ErrCanceled
		}
	}
}

// release frees the current message, and credits it once enough have been read.
func (s *Stream) release() {
	c, credit := s.conn, 0

	c.mu.Lock()

	m := s.current
	s.current = message{}
	c.drop(m)

	if m.frame == frameMessage {
		s.owed += cost(m.bytes)
	}

	if s.owed >= window/2 && s.err == nil {
		credit, s.owed = s.owed, 0
	}

	c.mu.Unlock()

	if credit > 0 {
		c.control(frameCredit, s.id, credit)
	}

	if m.frame == frameBorrowed {
		c.repay(2 * window)
	}
}

// Send sends a message once the peer has room for it. With borrow, it uses the connection's allowance if the stream's window
// is full. It returns [ErrCanceled] if cancel is closed while it waits.
func (s *Stream) Send(frame []byte, borrow bool, cancel <-chan struct{}) error {
	if len(frame)-HeaderSize > MaxMessage {
		return ErrTooLarge
	}

	for {
		t, err := s.reserve(cost(frame[HeaderSize:]), borrow)
		if err != nil {
			return err
		}

		if t != 0 {
			return s.conn.write(t, s.id, len(frame)-HeaderSize, frame)
		}

		// The wait ends with the stream's own credit, so that returned allowance does not wake every stalled stream.
		select {
		case <-s.writable:
		case <-cancel:
			return ErrCanceled
		}
	}
}

// reserve returns the type of frame in which a message may be sent now, or 0.
func (s *Stream) reserve(size int, borrow bool) (frameType, error) {
	c := s.conn

	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case s.err != nil:
		return 0, s.err
	case s.unread < window:
		s.unread += size

		return frameMessage, nil
	case borrow && c.borrowed+size <= c.allowance:
		c.borrowed += size

		return frameBorrowed, nil
	}

	return 0, nil
}

// Signal sends a small message to the peer's [Handler], ahead of the unread ones. Any goroutine may call it.
func (s *Stream) Signal(frame []byte) {
	_ = s.conn.write(frameSignal, s.id, len(frame)-HeaderSize, frame) // the handler learns of a failure
}

// Finish closes the acceptor's end of the stream with a last message, for which it needs no credit.
func (s *Stream) Finish(frame []byte) {
	if len(frame)-HeaderSize > MaxMessage {
		s.Close()
	} else if s.close() {
		_ = s.conn.write(frameLast, s.id, len(frame)-HeaderSize, frame) // the peer sees the connection break
	}
}

// Close drops the unread messages, and resets the stream unless it has ended. Any goroutine may call it, also repeatedly.
func (s *Stream) Close() {
	if s.close() {
		s.conn.control(frameReset, s.id, 0)
	}
}

// close reports whether the stream was still open.
func (s *Stream) close() (open bool) {
	c := s.conn

	c.mu.Lock()
	defer c.mu.Unlock()

	s.current.buffer = nil // a reader may still use it

	c.drop(s.current)

	for _, m := range s.queue {
		c.drop(m)
	}

	s.current, s.queue = message{}, nil
	s.end(ErrBroken)

	open = c.streams[s.id] == s
	if open {
		delete(c.streams, s.id)
	}

	return open
}
