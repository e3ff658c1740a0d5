package live

import (
	"context"
	"errors"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// A socket has the cookies of its handshake, so a refusal by [Config].Authorize may only mean that these are stale. The
// module checks that on a second socket. A legacy page does not, but it reconnects and repeats a request that may succeed
// elsewhere. That interrupts its other requests, so the node asks for it only where it cannot recur on the next socket.

// resumeTime is the time after its first frame in which a page repeats the requests of its previous socket.
const resumeTime = heartbeat

var errStaleLogin = &pageError{Code: apiwire.CodeForbidden, Message: errForbidden.Message, Elsewhere: true}

// revoked returns the error for an access that the socket had, and has lost.
func (s *socket) revoked() error {
	if s.legacy {
		return errStaleLogin
	}

	return errForbidden
}

// refused returns the error for a request that [Config].Authorize has refused.
func (s *socket) refused(ctx context.Context, f *frame) error {
	if !s.legacy {
		return errForbidden
	}

	resumed, last := time.Since(s.firstFrame) > resumeTime, s.lastAllowed.Load()
	wasAllowed := f.Login != "" && f.Login != unknownLogin

	if resumed && (last == nil || wasAllowed) {
		return errStaleLogin
	}

	if last != nil {
		if _, err := s.authorize(ctx, *last); errors.Is(err, errForbidden) {
			return errStaleLogin
		}
	}

	return errForbidden
}
