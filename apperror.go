package segue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
)

// ErrPanicRecovered matches, in addition to [ErrPoisoned], when a panic failed only the request:
// the handler was a query, or its turn was undone.
var ErrPanicRecovered = errors.New("its state is as it was") // FromCode recognizes the error by this text

// ErrApplied matches, in addition to a condition such as [ErrTooLarge], when a write took effect
// but its reply cannot be delivered. Do not repeat the write; read its result with a query.
var ErrApplied = errors.New("the write took effect")

// An ApplicationError is a handler's error that was declared with an [ErrorDecl], as the caller receives it. It
// matches [ErrHandler] and, if the caller has the declaration, the application's own error.
type ApplicationError struct {
	Code    Code            `json:"code"`
	Status  int             `json:"status"`            // the HTTP status of the gateway's response
	Message string          `json:"message,omitempty"` // the full text of the handler's error
	Data    json.RawMessage `json:"data,omitempty"`    // the error's value, if it was declared with [DeclareErrorType]
	// Text is the declared error's own text, without what the handler has wrapped around it or joined to it. Pages and
	// limited tokens get it instead of Message. Segue sets it on the first error of a chain; if it is empty, they get Message.
	Text string `json:"text,omitempty"`
	// Next is another declared error in the tree of the same handler error, or nil.
	Next *ApplicationError `json:"next,omitempty"`
}

// Error returns the text of the handler's error.
func (e *ApplicationError) Error() string { return e.Message }

// Unwrap returns [ErrHandler].
func (*ApplicationError) Unwrap() error { return ErrHandler }

// An ErrorDecl gives an application error a stable code, which identifies it across nodes and
// releases. Create it with [DeclareError] or [DeclareErrorType].
type ErrorDecl struct {
	code     Code
	status   int
	sentinel error
	typ      reflect.Type // nil for a sentinel
}

// DeclareError declares a sentinel error, for [errors.Is]. The code has up to 64 lowercase
// letters, digits and underscores, and is not one of Segue's. The HTTP status is 400 to 599.
func DeclareError(code Code, status int, sentinel error) ErrorDecl {
	return ErrorDecl{code: code, status: status, sentinel: sentinel}
}

// DeclareErrorType is [DeclareError] for a concrete error type, for [errors.As]. Values are
// encoded with encoding/json, so releases may add and remove exported fields.
func DeclareErrorType[E error](code Code, status int) ErrorDecl {
	return ErrorDecl{code: code, status: status, typ: reflect.TypeFor[E]()}
}

// Describe returns the code, the HTTP status and the error's type, which is nil for a sentinel.
func (d ErrorDecl) Describe() (code Code, status int, typ reflect.Type) {
	return d.code, d.status, d.typ
}

// ErrorDecls is a set of declarations, in order of precedence.
type ErrorDecls []ErrorDecl

var codePattern = regexp.MustCompile(`^[a-z0-9_]{1,64}$`)

// Validate reports all invalid declarations.
func (ds ErrorDecls) Validate() error {
	var errs []error

	for i, d := range ds {
		problem := d.problem()
		if slices.ContainsFunc(ds[:i], func(other ErrorDecl) bool { return other.code == d.code }) {
			problem = "the code is declared twice"
		}

		if problem != "" {
			errs = append(errs, fmt.Errorf("error %q: %s", d.code, problem))
		}
	}

	return errors.Join(errs...)
}

func (d ErrorDecl) problem() string {
	switch {
	case !codePattern.MatchString(string(d.code)):
		return "want a code of 1 to 64 lowercase letters, digits and underscores"
	case CodeOf(FromCode(d.code, "")) == d.code:
		return "Segue uses this code; choose another"
	case d.status < 400 || d.status > 599:
		return fmt.Sprintf("HTTP status %d, want 400 to 599", d.status)
	case d.typ == nil && d.sentinel == nil:
		return "the sentinel is nil"
	case d.typ != nil && d.typ.Kind() == reflect.Interface:
		return fmt.Sprintf("%v is an interface; declare each concrete type", d.typ)
	}

	return ""
}

// Encode returns the declared errors in the tree of err, without a Message, or nil if there are
// none. A value that does not survive JSON is left without Data and reported in the error.
func (ds ErrorDecls) Encode(err error) (first *ApplicationError, failed error) {
	var own any // the sentinel or the value of first

	for _, d := range slices.Backward(ds) {
		if d.typ == nil {
			if errors.Is(err, d.sentinel) {
				first = &ApplicationError{Code: d.code, Status: d.status, Next: first}
				own = d.sentinel
			}

			continue
		}

		if value := reflect.New(d.typ).Interface(); errors.As(err, value) {
			data, err := json.Marshal(value)
			if err == nil {
				err = json.Unmarshal(data, reflect.New(d.typ).Interface())
			}

			if err != nil {
				data, failed = nil, errors.Join(failed, fmt.Errorf("error %q: %w", d.code, err))
			}

			first = &ApplicationError{Code: d.code, Status: d.status, Data: data, Next: first}
			own = reflect.ValueOf(value).Elem().Interface()
		}
	}

	if first == nil {
		return first, failed
	}

	first.Text = fmt.Sprint(own) // fmt recovers if Error panics

	// The value of a nested call's error was decoded, so it may lack the unexported fields that its text needs.
	if nested, ok := errors.AsType[*ApplicationError](err); ok && nested.Code == first.Code && bytes.Equal(nested.Data, first.Data) {
		first.Text = cmp.Or(nested.Text, first.Text)
	}

	return first, failed
}

// Resolve makes an error that contains an [ApplicationError] also match the errors declared for
// its codes. Unknown codes and undecodable values add no match. Other errors are returned as is.
func (ds ErrorDecls) Resolve(err error) error {
	for e, _ := errors.AsType[*ApplicationError](err); e != nil; e = e.Next {
		if i := slices.IndexFunc(ds, func(d ErrorDecl) bool { return d.code == e.Code }); i >= 0 {
			err = ds[i].attach(err, e.Data)
		}
	}

	return err
}

func (d ErrorDecl) attach(err error, data []byte) error {
	declared := d.sentinel

	if d.typ != nil && string(data) != "null" {
		if value := reflect.New(d.typ); json.Unmarshal(data, value.Interface()) == nil {
			declared, _ = reflect.TypeAssert[error](value.Elem())
		}
	}

	if declared == nil {
		return err
	}

	return &taggedError{err, declared}
}

// taggedError wraps err so that [errors.Is] and [errors.As] also match tag. Its text and code are those of err.
type taggedError struct{ err, tag error }

func (e *taggedError) Error() string { return e.err.Error() }
func (e *taggedError) Unwrap() error { return e.err }

// Is reports whether the tag matches target.
func (e *taggedError) Is(target error) bool { return errors.Is(e.tag, target) }

// As finds target in the tag, unless the error itself has a match.
func (e *taggedError) As(target any) bool {
	return errors.As(e.err, target) || errors.As(e.tag, target)
}
