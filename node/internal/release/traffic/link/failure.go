package link

import (
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
)

// causes are the errors that handlers compare with. Their positions are part of the wire format: only append.
var causes = [...]error{
	nil, io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, net.ErrClosed, http.ErrBodyReadAfterClose, syscall.ECONNRESET, syscall.EPIPE,
}

// A failure is an error of the client's connection.
type failure struct {
	Text  string `msgpack:"t"`
	Cause uint8  `msgpack:"c"` // index into causes
}

func failureOf(err error) failure {
	f := failure{Text: err.Error()}

	for i, cause := range causes {
		if errors.Is(err, cause) {
			f.Cause = uint8(i)
		}
	}

	return f
}

// restore returns an error with the original's text and cause. It is the cause itself if the original was.
func (f failure) restore() error {
	err := &clientError{text: f.Text}
	if int(f.Cause) < len(causes) {
		err.cause = causes[f.Cause]
	}

	if err.cause != nil && err.cause.Error() == f.Text {
		return err.cause
	}

	return err
}

// A clientError is a [net.Error] that has occurred on the client's node.
type clientError struct {
	text  string
	cause error
}

// Error implements error.
func (e *clientError) Error() string { return e.text }

// Unwrap serves [errors.Is].
func (e *clientError) Unwrap() error { return e.cause }

// Timeout implements [net.Error].
func (e *clientError) Timeout() bool { return errors.Is(e.cause, os.ErrDeadlineExceeded) }

// Temporary implements [net.Error].
func (e *clientError) Temporary() bool { return e.Timeout() }
