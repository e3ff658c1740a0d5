package mux

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

type frameType uint8

// The frame types. They are part of the wire format: only append.
const (
	frameOpen     frameType = iota + 1 // the first message of a stream
	frameMessage                       // a message within the stream's window
	frameBorrowed                      // a message within the connection's allowance
	frameLast                          // the acceptor's last message
	frameSignal                        // a message that overtakes the unread ones
	frameReset                         // one end abandons a stream
	frameCredit                        // bytes that were read, of a stream's window or, for stream 0, of the allowance
	framePing                          // the allowance
)

const (
	pingEvery  = 2 * time.Second
	maxSilence = 10 * time.Second

	// MaxMessage limits a message. Only the header of a request or response comes near it.
	MaxMessage = 16 << 20
)

// A Budget divides memory for borrowed messages evenly between connections. It is safe for concurrent use.
type Budget struct {
	// Bytes returns the size of the budget. Required.
	Bytes func() int

	conns atomic.Int64
}

// A Handler receives the events of a stream on the goroutine that reads the connection. Its methods must not block.
type Handler interface {
	// Signal receives a message that was sent with [Stream.Signal].
	Signal(message []byte)
	// Broken reports that the peer has reset the stream, or that the connection has ended.
	Broken()
}

// A Conn is either end of a connection. It is safe for concurrent use.
type Conn struct {
	conn    net.Conn
	budget  *Budget
	writing chan struct{} // a lock that writers get in the order of their arrival

	mu        sync.Mutex         // guards the fields below, and those of all streams
	streams   map[uint32]*Stream // nil once the connection has ended
	lastID    uint32
	allowance int // as announced by the peer
	borrowed  int // sent within the allowance, and not credited yet
	owed      int // received within the peer's allowance and read, but not credited yet
}

// New returns one end of a connection. Call [Conn.Run] next.
func New(conn net.Conn, budget *Budget) *Conn {
	return &Conn{conn: conn, budget: budget, writing: make(chan struct{}, 1), streams: map[uint32]*Stream{}}
}

// Close closes the connection, which ends [Conn.Run].
func (c *Conn) Close() { _ = c.conn.Close() }

// Run reads the connection until it is closed, fails or is silent for too long. It then breaks all streams, and returns the
// reason. On the acceptor's end, accept gets each new stream and its first message; it must not block.
func (c *Conn) Run(accept func(s *Stream, message []byte) Handler) error {
	c.budget.conns.Add(1)
	defer c.budget.conns.Add(-1)

	var pings sync.WaitGroup

	ended := make(chan struct{})
	pings.Go(func() { c.ping(ended) })

	err := c.read(accept)

	c.mu.Lock()
	open := slices.Collect(maps.Values(c.streams))
	c.streams = nil
	c.mu.Unlock()

	for _, s := range open {
		s.fail()
	}

	close(ended)
	c.Close()
	pings.Wait()

	return err
}

func (c *Conn) ping(ended <-chan struct{}) {
	ticker := time.NewTicker(pingEvery)
	defer ticker.Stop()

	for {
		c.control(framePing, 0, c.budget.Bytes()/int(c.budget.conns.Load()))
		c.repay(1)

		select {
		case <-ticker.C:
		case <-ended:
			return
		}
	}
}

// repay credits the borrowed messages that were read or dropped, if they have at least the given size.
func (c *Conn) repay(least int) {
	c.mu.Lock()

	owed := c.owed
	if owed >= least {
		c.owed = 0
	}

	c.mu.Unlock()

	if owed >= least {
		c.control(frameCredit, 0, owed)
	}
}

// control writes a frame that has a number in place of its length.
func (c *Conn) control(t frameType, id uint32, number int) {
	_ = c.write(t, id, number, make([]byte, HeaderSize)) // Run reports a failure
}

// write fills in the header of a frame and writes it. After an error, the peer has not received the whole frame.
func (c *Conn) write(t frameType, id uint32, number int, frame []byte) error {
	frame[0] = byte(t)
	binary.BigEndian.PutUint32(frame[1:], id)
	binary.BigEndian.PutUint32(frame[5:], uint32(number))

	c.writing <- struct{}{}

	_, err := c.conn.Write(frame)

	<-c.writing

	if err != nil {
		c.Close()

		return ErrBroken
	}

	return nil
}

func (c *Conn) read(accept func(*Stream, []byte) Handler) error {
	var (
		in       = bufio.NewReader(c.conn)
		header   [HeaderSize]byte
		extended time.Time
	)

	for {
		if now := time.Now(); now.Sub(extended) >= time.Second {
			extended = now
			_ = c.conn.SetReadDeadline(now.Add(maxSilence)) // fails only if the read does
		}

		if _, err := io.ReadFull(in, header[:]); err != nil {
			return err
		}

		t := frameType(header[0])
		id, number := binary.BigEndian.Uint32(header[1:]), int(binary.BigEndian.Uint32(header[5:]))

		switch t {
		case frameReset, frameCredit, framePing:
			c.receiveControl(t, id, number)
		case frameOpen, frameMessage, frameBorrowed, frameLast, frameSignal:
			m, err := readMessage(in, t, number)
			if err == nil {
				err = c.receive(id, m, accept)
			}

			if err != nil {
				return err
			}
		default:
			return fmt.Errorf("unknown frame type %d", t)
		}
	}
}

func readMessage(in io.Reader, t frameType, size int) (m message, err error) {
	m.frame = t

	switch {
	case size > MaxMessage:
		return m, fmt.Errorf("a message has %d bytes; the limit is %d", size, MaxMessage)
	case size >= sizeStep && t != frameOpen:
		m.buffer = Alloc(size)
		m.bytes = m.buffer.Bytes
	default:
		m.bytes = make([]byte, size)
	}

	_, err = io.ReadFull(in, m.bytes)

	return m, err
}

func (c *Conn) receive(id uint32, m message, accept func(*Stream, []byte) Handler) error {
	c.mu.Lock()

	s := c.streams[id]

	switch {
	case m.frame == frameOpen && (s != nil || accept == nil):
		c.mu.Unlock()

		return errors.New("the peer opened an unexpected stream")
	case m.frame == frameOpen:
		s = c.add(id, nil)
	case s == nil: // this end has closed the stream
		c.drop(m)
	case m.frame != frameSignal:
		s.push(m)
	}

	c.mu.Unlock()

	if m.frame == frameOpen {
		s.handler = accept(s, m.bytes)
	} else if s != nil && m.frame == frameSignal {
		s.handler.Signal(m.bytes)
	}

	return nil
}

func (c *Conn) receiveControl(t frameType, id uint32, number int) {
	c.mu.Lock()

	s := c.streams[id]

	switch {
	case t == framePing:
		c.allowance = number
	case t == frameCredit && id == 0:
		c.borrowed -= number
	case t == frameCredit && s != nil:
		s.unread -= number
		wake(s.writable)
	case t == frameReset:
		delete(c.streams, id)
	}

	c.mu.Unlock()

	if t == frameReset && s != nil {
		s.fail()
	}
}

// drop gives up a message that nothing refers to. The caller holds c.mu.
func (c *Conn) drop(m message) {
	if m.frame == frameBorrowed {
		c.owed += cost(m.bytes)
	}

	if m.buffer != nil {
		m.buffer.Free()
	}
}

// add registers a new stream. The caller holds c.mu.
func (c *Conn) add(id uint32, h Handler) *Stream {
	s := &Stream{conn: c, id: id, handler: h, readable: make(chan struct{}, 1), writable: make(chan struct{}, 1)}
	c.streams[id] = s

	return s
}

// Open opens a stream with its first message, which follows a free header in frame. After an error, the peer has not
// received it. The caller must close the stream.
func (c *Conn) Open(frame []byte, h Handler) (*Stream, error) {
	if len(frame)-HeaderSize > MaxMessage {
		return nil, ErrTooLarge
	}

	c.mu.Lock()

	if c.streams == nil {
		c.mu.Unlock()

		return nil, ErrBroken
	}

	for c.lastID++; c.lastID == 0 || c.streams[c.lastID] != nil; c.lastID++ {
	}

	s := c.add(c.lastID, h)
	c.mu.Unlock()

	return s, c.write(frameOpen, s.id, len(frame)-HeaderSize, frame)
}
