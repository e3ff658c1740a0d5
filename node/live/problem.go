package live

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

// A pageError is an error as a page may see it.
type pageError struct {
	Code    segue.Code       `json:"code"`
	Message string           `json:"message"`
	Data    *json.RawMessage `json:"data,omitempty"`

	Retry     bool `json:"retry,omitempty"`     // the same request may succeed later
	Elsewhere bool `json:"elsewhere,omitempty"` // it may succeed on a node of another release, or on a new socket
	Final     bool `json:"final,omitempty"`     // the process has refused the member, so no other socket would help
	Ran       bool `json:"ran,omitempty"`       // the handler has run
	Unknown   bool `json:"unknown,omitempty"`   // the handler may have run

	Login string `json:"login,omitempty"` // the value that the call's frame must have
}

// Error returns the message.
func (e *pageError) Error() string { return e.Message }

var (
	errForbidden   = &pageError{Code: apiwire.CodeForbidden, Message: "access denied"}
	errNotAdmitted = &pageError{Code: apiwire.CodeForbidden, Message: errForbidden.Message, Final: true} // by the presence handler
	errLate        = &pageError{Code: segue.ErrDeadline.Code(), Message: "the call timed out before it could start", Retry: true}
)

// invalid explains why this node cannot accept a request.
func invalid(err error) *pageError {
	return &pageError{Code: segue.CodeOf(err), Message: codec.Clip(err.Error())}
}

// unsupported explains that this node's release lacks a name or a version, which another release may have.
func unsupported(err error) *pageError {
	e := invalid(err)
	e.Elsewhere = true

	return e
}

// redact converts an error for a page; see [gateway.Redact].
func redact(err error) *pageError {
	if e, ok := errors.AsType[*pageError](err); ok {
		return e
	}

	p := gateway.Redact(err)
	if p.Application {
		return &pageError{Code: p.Code, Message: p.Detail, Data: p.Data, Ran: true}
	}

	e := &pageError{Code: p.Code, Message: p.Detail, Ran: p.Applied || errors.Is(err, segue.ErrHandler)}
	if e.Ran {
		e.Elsewhere = errors.Is(err, segue.ErrNotYetServed) // the cached reply has a newer version

		return e
	}

	timedOut := p.Code == segue.ErrDeadline.Code() || p.Code == segue.ErrOutcomeUnknown.Code()
	e.Unknown = timedOut || errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrStorage)
	e.Retry = (timedOut || p.RetryAfter > 0) && !errors.Is(err, router.ErrPoisonRequest)

	return e
}

// report sends an error, or sends the page to another node if this one cannot reach the cluster.
func (s *socket) report(ctx context.Context, id uint32, event string, err error) bool {
	if leavesNode(err) {
		s.redirect()

		return false
	}

	e := redact(err)
	if e.Code == segue.ErrInternal.Code() {
		s.h.log.ErrorContext(ctx, "request of a page failed", "err", err)
	} else {
		s.h.log.DebugContext(ctx, "request of a page failed", "err", err)
	}

	text, _ := json.Marshal(e) // its data is valid JSON

	return s.send(ctx, id, eventOf(event, text))
}

func leavesNode(err error) bool { return watch.CutOff(err) || errors.Is(err, lifecycle.ErrStopped) }

// A panicError is a panic of one of the service's callbacks.
type panicError struct {
	text  string
	stack []byte
}

// Error returns the text with the stack.
func (p *panicError) Error() string { return fmt.Sprintf("%s\n%s", p.text, p.stack) }

// isolate turns a panic of the service's callbacks into an error. Outside the goroutine of an HTTP request, it
// would end the node.
func isolate(run func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = &panicError{fmt.Sprint("panic: ", r), debug.Stack()}
		}
	}()

	return run()
}
