package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// ProblemOf converts an error to a problem, the body of an error response (RFC 9457). It uses a wrapped
// [admin.ProblemError] if there is one, and otherwise [segue.CodeOf] with the error's text as detail. A context
// error is taken to mean that the request timed out or the listener closed.
func ProblemOf(err error) admin.Problem {
	if p, ok := errors.AsType[*admin.ProblemError](err); ok {
		return p.Problem
	}

	if e, ok := errors.AsType[*segue.ApplicationError](err); ok {
		return applicationProblem(e)
	}

	code := segue.CodeOf(err)

	switch {
	case code != segue.ErrInternal.Code():
	case errors.Is(err, context.DeadlineExceeded):
		code = segue.ErrDeadline.Code()
	case errors.Is(err, context.Canceled):
		code = segue.ErrOutcomeUnknown.Code()
	}

	p := newProblem(code, err.Error())
	p.Recovered = errors.Is(err, segue.ErrPanicRecovered)
	if p.Recovered {
		p.Title = "a handler panicked, and the process has recovered"
		p.Next = "the process is intact, so do not reset it; find the panic in its owner's log"
	}

	p.Applied = errors.Is(err, segue.ErrApplied)
	if p.Applied {
		p.Next, p.RetryAfter = "the write took effect, so do not repeat it under a new request ID; read its result with a query", 0
	}

	return p
}

// RedactedProblemOf is [ProblemOf] for a reader with limited rights. Its detail is the own text of a declared error, and the
// title for any other, whose text may quote a state, a panic or the names of nodes.
func RedactedProblemOf(err error) admin.Problem {
	p := ProblemOf(err)
	p.Detail = p.Title

	if e, ok := errors.AsType[*segue.ApplicationError](err); ok && p.Application {
		p.Detail = cmp.Or(e.Text, e.Message)
	}

	return p
}

// LevelOf returns the level at which to log an error whose text the client does not get.
func LevelOf(code segue.Code) slog.Level {
	switch code {
	case segue.ErrInternal.Code():
		return slog.LevelError
	case segue.ErrHandler.Code():
		return slog.LevelInfo
	default:
		return slog.LevelDebug
	}
}

func applicationProblem(e *segue.ApplicationError) admin.Problem {
	p := admin.Problem{
		Type: "urn:segue:problem:" + string(e.Code), Title: http.StatusText(e.Status), Status: e.Status, Detail: e.Message,
		Code: e.Code, Application: true,
	}
	if len(e.Data) > 0 {
		p.Data = &e.Data
	}

	return p
}

// maxDetail limits the text of Segue's own errors, which may quote a request, in bytes. A handler's error has the limit of a reply.
const maxDetail = 8 << 10

func newProblem(code segue.Code, detail string) admin.Problem {
	m := meaningOf(code)

	// The start of a text names its subject, and the end has the cause, so a quoted input is cut out of the middle.
	if len(detail) > maxDetail && code != segue.ErrHandler.Code() {
		detail = strings.ToValidUTF8(fmt.Sprintf("%s [%d bytes omitted] %s",
			detail[:maxDetail/2], len(detail)-maxDetail, detail[len(detail)-maxDetail/2:]), "")
	}

	return admin.Problem{
		Type: "urn:segue:problem:" + string(code), Title: titleOf(code, m.status), Status: m.status, Detail: detail,
		Code: code, Next: m.next, RetryAfter: m.retryAfter,
	}
}

// problem returns an error that is sent with the given code and the formatted text as its detail.
func problem(code segue.Code, format string, args ...any) error {
	return &admin.ProblemError{Problem: newProblem(code, fmt.Sprintf(format, args...))}
}

func badRequest(format string, args ...any) error {
	return problem(segue.ErrBadRequest.Code(), format, args...)
}

func titleOf(code segue.Code, status int) string {
	var c *segue.ConditionError
	if errors.As(segue.FromCode(code, ""), &c) && c.Code() == code {
		return c.Error()
	}

	return http.StatusText(status)
}

// A meaning is the HTTP status and the advice for an error code.
type meaning struct {
	status     int
	retryAfter int // seconds
	next       string
}

// Seconds to wait before a retry: for transient conditions, and for longer ones such as a rollout.
const (
	retrySoon  = 1
	retryLater = 5
)

// meaningOf returns the meaning of a code. Unknown codes from newer releases count as internal errors.
func meaningOf(code segue.Code) meaning {
	switch code {
	case "not_owner", "retry":
		return meaning{http.StatusServiceUnavailable, retrySoon, "retry, with the same Segue-Request-Id if the request had one"}
	case "no_leader":
		return meaning{
			http.StatusServiceUnavailable, retrySoon,
			"wait until a majority of the voters are connected; GET /v1/status shows how many are",
		}
	case "stopping":
		return meaning{http.StatusServiceUnavailable, retrySoon, "retry on another node"}
	case "kind_not_served", "not_yet_served":
		return meaning{http.StatusServiceUnavailable, retryLater, "retry after the rollout"}
	case "memory_limit":
		return meaning{http.StatusServiceUnavailable, retryLater, "retry later; add nodes or raise their memory limit"}
	case "storage_failed":
		return meaning{
			http.StatusServiceUnavailable, retryLater, "retry with the same Segue-Request-Id; the owner's readiness probe has the cause",
		}
	case "start_failed":
		return meaning{http.StatusServiceUnavailable, retrySoon, "retry later; the owner's log has the cause"}
	case "mailbox_full", "busy":
		return meaning{http.StatusTooManyRequests, retrySoon, "send less, or raise the limit of the kind"}
	case "outcome_unknown", "deadline_exceeded":
		return meaning{
			http.StatusGatewayTimeout, 0,
			"the request may have taken effect: check the state, or retry with the same request ID",
		}
	}

	return finalOf(code)
}

// finalOf returns the meaning of codes that a retry does not help.
func finalOf(code segue.Code) meaning {
	switch code {
	case "not_found":
		return meaning{status: http.StatusNotFound}
	case "unknown_kind", "unknown_message":
		return meaning{status: http.StatusNotFound, next: "check the spelling, and which release serves it"}
	case "bad_request":
		return meaning{status: http.StatusBadRequest}
	case "too_large":
		return meaning{status: http.StatusRequestEntityTooLarge, next: "reduce the size, or raise the limit"}
	case "handler":
		return meaning{status: http.StatusUnprocessableEntity}
	case "refused":
		return meaning{status: http.StatusConflict, next: "check the current state before retrying"}
	case "fenced", "duplicate_name", "call_cycle":
		return meaning{status: http.StatusConflict}
	case "process_lost":
		return meaning{status: http.StatusGone, next: "its node died; the kind's WhenLost option decides whether it can restart empty"}
	case "process_poisoned":
		return meaning{
			status: http.StatusInternalServerError,
			next: "if this release cannot read the process, deploy one that can, and do not reset it; otherwise find the panic in " +
				"its owner's log, and reset the process unless its state was restored. Kinds with node.Snapshots survive panics",
		}
	case "wrong_cluster":
		return meaning{status: http.StatusForbidden}
	case "unsupported":
		return meaning{status: http.StatusNotImplemented}
	case apiwire.CodeUnauthorized:
		return meaning{status: http.StatusUnauthorized, next: "send the header Authorization: Bearer TOKEN"}
	case apiwire.CodeForbidden:
		return meaning{status: http.StatusForbidden}
	case apiwire.CodeNoPath:
		return meaning{status: http.StatusNotFound, next: "see the HTTP API reference for valid paths"}
	case apiwire.CodeMethod:
		return meaning{status: http.StatusMethodNotAllowed, next: "use a method from the Allow header"}
	}

	return meaning{status: http.StatusInternalServerError, next: "check the log of the node that responded"}
}
