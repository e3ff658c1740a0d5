package logqueue

import (
	"bytes"
	"io"
	"log/slog"
)

// NewWriter puts a queue in front of output. Each write to the result is one line, and always succeeds. Format
// creates the handler with which the queue reports dropped lines to output.
func NewWriter(output io.Writer, format func(io.Writer) slog.Handler) (io.Writer, *Queue) {
	q := &Queue{direct: format(output)}

	return writer{output, q}, q
}

type writer struct {
	output io.Writer
	queue  *Queue
}

// Write implements [io.Writer].
func (w writer) Write(text []byte) (int, error) {
	text = bytes.Clone(text)

	w.queue.submit(&line{size: len(text), write: func() error {
		_, err := w.output.Write(text)

		return err
	}})

	return len(text), nil
}
