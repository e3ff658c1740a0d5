package admin

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// ProblemType is the media type of errors.
const ProblemType = "application/problem+json"

// Problem is the body of an error response (RFC 9457).
type Problem struct {
	Type       string     `json:"type"`                  // "urn:segue:problem:" and the code
	Title      string     `json:"title"`                 // summary, the same for every problem with this code and Recovered
	Status     int        `json:"status"`                // HTTP status code
	Detail     string     `json:"detail"`                // what happened this time
	Code       segue.Code `json:"code"`                  // stable across versions
	Next       string     `json:"next,omitempty"`        // what to do
	RetryAfter int        `json:"retry_after,omitempty"` // seconds; 0 if a retry does not help by itself

	Application bool             `json:"application,omitempty"` // the service declared Code; see [segue.ApplicationError]
	Data        *json.RawMessage `json:"data,omitempty"`        // the value of a declared error type
	Recovered   bool             `json:"recovered,omitempty"`   // a panic failed only this request; see [segue.ErrPanicRecovered]
	Applied     bool             `json:"applied,omitempty"`     // the write took effect despite the error; see [segue.ErrApplied]
}

// ErrUnauthorized is returned by [Client] when the token is missing or wrong, or
// when the request is not allowed for another reason. Do not retry.
var ErrUnauthorized = errors.New("not allowed")

// ProblemError is an error response. It matches the error that [segue.FromCode] returns for its
// code, or [ErrUnauthorized].
type ProblemError struct{ Problem Problem }

// Error returns the detail of the problem.
func (e *ProblemError) Error() string {
	if e.Problem.Detail == "" {
		return e.Problem.Title
	}

	return e.Problem.Detail
}

// Unwrap returns the error that the problem's code stands for.
func (e *ProblemError) Unwrap() error {
	if p := &e.Problem; p.Application {
		declared := &segue.ApplicationError{Code: p.Code, Status: p.Status, Message: p.Detail, Text: cmp.Or(p.Title, string(p.Code))}
		if p.Data != nil {
			declared.Data = *p.Data
		}

		return declared
	}

	switch e.Problem.Code {
	case apiwire.CodeUnauthorized, apiwire.CodeForbidden:
		return ErrUnauthorized
	case apiwire.CodeNoPath, apiwire.CodeMethod:
		return segue.ErrUnsupported
	}

	err := segue.FromCode(e.Problem.Code, e.Problem.Detail)
	if e.Problem.Applied {
		return errors.Join(err, segue.ErrApplied)
	}

	return err
}

// withVersionHint explains an unknown path or field: the client sends only valid ones, so the node
// is probably older.
func (p Problem) withVersionHint() Problem {
	if p.Code == apiwire.CodeNoPath || p.unknownField() {
		p.Detail += "; this node runs an older version of Segue, or this is not its admin address"
		p.Next = "set --addr or SEGUE_ADDR to the admin address of a node with a newer release"
	}

	return p
}

// unknownField reports whether the request had a field that the node does not know.
func (p Problem) unknownField() bool {
	//stylecheck:prose the node passes on an untyped error of encoding/json
	return p.Code == segue.ErrBadRequest.Code() && strings.Contains(p.Detail, "unknown field")
}
