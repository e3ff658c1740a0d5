package httpapi

import (
	"errors"
	"net/http"
	"time"
)

const (
	eventWrite = 10 * time.Second // timeout of one write to a client

	beat = ":\n\n" // heartbeat: an empty comment in server-sent events

)

// A sender writes a streaming response.
type sender struct {
	w   http.ResponseWriter
	rc  *http.ResponseController
	err error
}

// newSender sets the headers of a streaming response.
func newSender(w http.ResponseWriter, mediaType string) sender {
	h := w.Header()
	h.Set("Content-Type", mediaType)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // nginx would keep events until it has more

	return sender{w: w, rc: http.NewResponseController(w)}
}

// send writes and flushes the parts. The deadline keeps a stalled client from counting against the listener's
// limit of concurrent requests forever.
func (s *sender) send(parts ...[]byte) {
	if err := s.rc.SetWriteDeadline(time.Now().Add(eventWrite)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		s.err = err

		return
	}

	for _, part := range parts {
		//nolint:gosec,nolintlint // the media type is never HTML, and sniffing is off; gosec does not always trace this far
		_, s.err = s.w.Write(part)
		if s.err != nil {
			return
		}
	}

	s.err = s.rc.Flush()
}

// done clears the write deadline, so that the connection can be reused.
func (s *sender) done() {
	_ = s.rc.SetWriteDeadline(time.Time{})
}
