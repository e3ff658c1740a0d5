package gossip

import (
	"errors"
	"fmt"
	"io"
	"net"
)

// MaxStreamBytes limits what is read from one stream. It is twice the size of a full member list, with
// [MaxMembers] live members and [MaxGone] that have failed or left.
const MaxStreamBytes = 4 << 20

var errStreamTooLong = fmt.Errorf("the peer sent more than %d bytes in one stream", MaxStreamBytes)

// A stream is a connection used by memberlist. Read must not be called concurrently.
type stream struct {
	net.Conn

	transport *transport
	accepted  bool
	left      int // bytes that may still be read
}

// Read reads up to the limit of a stream.
func (s *stream) Read(b []byte) (int, error) {
	if s.left <= 0 {
		return 0, errStreamTooLong
	}

	n, err := s.Conn.Read(b[:min(len(b), s.left)])
	s.left -= n

	// The peer closed the connection without sending anything. Given a plain EOF, memberlist would report an
	// unencrypted peer.
	if s.accepted && s.left == MaxStreamBytes && errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}

	return n, err
}

// Write closes the stream after an error, because memberlist leaks it if the first write fails.
func (s *stream) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	if err != nil {
		err = errors.Join(err, s.Close())
	}

	return n, err
}

// Close closes the connection. A second close is no error.
func (s *stream) Close() error {
	s.transport.untrack(s)

	if err := s.Conn.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}

	return nil
}
