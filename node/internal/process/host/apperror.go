package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	// Limits the encoded declared errors of one reply.
	maxErrorBytes = 16 << 10
	// Limits application text in a refusal. The protocol truncates long refusals, which would cut off the suffix
	// that [panicError] appends.
	maxCauseBytes = 1900
)

// errorReply encodes a handler's error. Errors that the kind has declared go into a body without a codec, which
// every peer caches and forwards unchanged.
func (h *Host) errorReply(p *process, req *handoff.Request, err error) handoff.Reply {
	reply := handoff.Reply{Code: segue.ErrHandler.Code(), Detail: fmt.Sprint(err)} // fmt recovers if err.Error panics
	if b := h.encodeDeclared(p, err, "", maxErrorBytes); b != nil {
		reply.Body = handoff.Body{Name: req.Body.Name, Bytes: b}
	}

	return reply
}

// encodeDeclared returns the JSON of the declared errors in err, or nil if there are none. Over
// the limit, their values are dropped. The first one's own text gets the space that is left.
func (h *Host) encodeDeclared(p *process, err error, message string, limit int) (b []byte) {
	failed := h.protect(p, "encoding an error", func() error {
		declared, failed := p.kind.Errors.Encode(err)
		if declared == nil {
			return nil
		}

		text := declared.Text
		declared.Message, declared.Text = message, ""

		b, _ = json.Marshal(declared) // cannot fail: Encode has checked the values
		if len(b) > limit {
			for e := declared; e != nil; e = e.Next {
				e.Data = nil
			}

			b, _ = json.Marshal(declared)
			failed = fmt.Errorf("it exceeds %d bytes", limit)
		}

		declared.Text = wire.Clip(text, max(limit-len(b)-len(`,"text":""`), 0)/len(`\u0000`)) // fits even if every byte is escaped
		b, _ = json.Marshal(declared)

		return failed
	})
	if failed != nil {
		h.log.Error("failed to encode the value of a declared error", "process", p.Addr.String(), "err", failed)
	}

	return b
}

// panicError is the error for a caller whose turn has panicked. Its text lets [segue.FromCode] add [segue.ErrPanicRecovered].
func panicError(err error) error {
	return segue.FromCode(segue.ErrPoisoned.Code(), wire.Clip(err.Error(), maxCauseBytes)+"; "+segue.ErrPanicRecovered.Error())
}

// protect runs application code and turns its panic into an error.
func (h *Host) protect(p *process, what string, f func() error) (err error) {
	defer h.recoverPanic(p, what, &err)

	return f()
}

var errPanicked = errors.New("panicked")

// recoverPanic, when deferred, logs a panic and stores it in err.
func (h *Host) recoverPanic(p *process, what string, err *error) {
	if r := recover(); r != nil { //nolint:revive // recover works here because callers defer this method
		*err = fmt.Errorf("%s %w: %v", what, errPanicked, r)
		h.log.Error("application code panicked", "process", p.Addr.String(), "err", *err, "stack", string(debug.Stack()))
	}
}
