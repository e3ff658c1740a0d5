package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
)

// A Trace observes every connection. Its functions are called concurrently and must not block. A nil function is
// skipped.
type Trace struct {
	// Accepted is called when an inbound connection is established, with the time since TCP accepted it.
	Accepted func(proto string, peer Intro, took time.Duration)

	// Refused is called for each inbound connection that fails before it is established.
	Refused func(reason Reason, remote net.Addr, err error)

	// Dialled is called when an outbound connection is established.
	Dialled func(proto string, peer Intro, took time.Duration)

	// DialFailed is called for each failed dial.
	DialFailed func(proto string, reason Reason, err error)

	// Closed is called when an accepted connection has been closed after it
	// was established.
	Closed func(proto string, peer Intro)
}

func (t Trace) withDefaults() Trace {
	if t.Accepted == nil {
		t.Accepted = func(string, Intro, time.Duration) {}
	}

	if t.Refused == nil {
		t.Refused = func(Reason, net.Addr, error) {}
	}

	if t.Dialled == nil {
		t.Dialled = func(string, Intro, time.Duration) {}
	}

	if t.DialFailed == nil {
		t.DialFailed = func(string, Reason, error) {}
	}

	if t.Closed == nil {
		t.Closed = func(string, Intro) {}
	}

	return t
}

// A Reason says in one word why a connection was not established. The set is small: the constants below, the
// reasons for which [Identity] rejects a certificate, and the values of segue.Code.
type Reason string

// The reasons of this package.
const (
	// RateLimited: the address had too many failures before.
	RateLimited Reason = "rate_limited"
	// Crowded: the connection was the oldest of too many unauthenticated ones.
	Crowded Reason = "crowded"
	// Timeout: the handshake took too long.
	Timeout Reason = "timeout"
	// NotTLS: the first bytes are of another protocol.
	NotTLS Reason = "not_tls"
	// Handshake: another TLS failure, such as an unsupported version or protocol, or a missing certificate.
	Handshake Reason = "handshake"
	// Unresolved: no address of the node is known.
	Unresolved Reason = "unresolved"
	// Gone: the connection ended or could not be made.
	Gone Reason = "gone"
	// Cancelled: this node is stopping, or the context of Dial was canceled.
	Cancelled Reason = "cancelled"
	// PeerRefused: the peer did not accept this node's certificate or protocol.
	PeerRefused Reason = "peer_refused"
	// BadIntro: the peer's introduction was malformed.
	BadIntro Reason = "bad_intro"
)

// reasonOf classifies the error that ended a connection. The order matters, because a refusal may wrap a network
// error and vice versa.
func reasonOf(err error) Reason {
	if e, ok := errors.AsType[*reasonError](err); ok {
		return e.reason
	}

	// The errors with which [Identity] rejects a certificate carry their own reason.
	if e, ok := errors.AsType[interface {
		error
		Reason() string
	}](err); ok {
		return Reason(e.Reason())
	}

	if c, ok := errors.AsType[*segue.ConditionError](err); ok {
		return Reason(c.Code())
	}

	switch {
	case errors.Is(err, context.Canceled):
		return Cancelled
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		return Timeout
	case errors.As(err, new(tls.RecordHeaderError)):
		return NotTLS
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed),
		errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE), errors.Is(err, syscall.ECONNREFUSED):
		return Gone
	}

	return Handshake
}

// reasonError gives an error a reason of this package.
type reasonError struct {
	reason Reason
	err    error
}

// Error returns the text of the cause.
func (e *reasonError) Error() string { return e.err.Error() }

// Unwrap returns the cause.
func (e *reasonError) Unwrap() error { return e.err }

func because(reason Reason, err error) error { return &reasonError{reason: reason, err: err} }
