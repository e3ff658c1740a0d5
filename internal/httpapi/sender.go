package httpapi

import (
	"errors"
	"net/http"
	"time"
)

const (
	eventWrite = 10 * time.Second // for a reader to take what is sent

	beat = ":\n\n" // a comment: a sign of life in a stream of server-sent events

)

// sender writes to the reader of an answer without an end.
type sender struct {
	w   http.ResponseWriter
	rc  *http.ResponseController
	err error
}

// newSender begins such an answer.
func newSender(w http.ResponseWriter, mediaType string) sender {
	h := w.Header()
	h.Set("Content-Type", mediaType)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // nginx would keep events until it has more

	return sender{w: w, rc: http.NewResponseController(w)}
}

// send writes the parts at once. A reader that takes nothing must not hold a place for ever.
func (s *sender) send(parts ...[]byte) {
	if err := s.rc.SetWriteDeadline(time.Now().Add(eventWrite)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		s.err = err

		return
	}

	for _, part := range parts {
		_, s.err = s.w.Write(part)
		if s.err != nil {
			return
		}
	}

	s.err = s.rc.Flush()
}

// done lets the connection be used again.
func (s *sender) done() {
	_ = s.rc.SetWriteDeadline(time.Time{})
}
