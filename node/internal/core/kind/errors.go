package kind

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A DeclaredError is an error that a kind has declared, as its caller receives it.
type DeclaredError struct {
	resolved error
	body     declaration
}

// A declaration is the body of a reply with a declared error. It is part of the wire format.
type declaration struct {
	*segue.ApplicationError

	Kind string `json:"kind,omitempty"` // the kind that declares the error, if that is not the one that replies
}

// Error returns the text of the handler's error.
func (e *DeclaredError) Error() string { return e.resolved.Error() }

// Unwrap returns an error that matches the declared ones.
func (e *DeclaredError) Unwrap() error { return e.resolved }

// Relay returns the body of a reply with which a handler passes the error on to its own caller.
func (e *DeclaredError) Relay() []byte {
	bare := *e.body.ApplicationError
	bare.Message = ""
	b, _ := json.Marshal(declaration{&bare, e.body.Kind}) // cannot fail: it was decoded from JSON

	return b
}

// ReplyError rebuilds the error of a reply from a process of the named kind, which this release may lack.
func ReplyError(kinds map[string]*Kind, from string, r *handoff.Reply) error {
	if r.Code != segue.ErrHandler.Code() || len(r.Body.Bytes) == 0 {
		return segue.FromCode(r.Code, r.Detail)
	}

	declared := &segue.ApplicationError{Message: r.Detail}

	body := declaration{declared, from}
	if json.Unmarshal(r.Body.Bytes, &body) != nil || declared.Status < 400 || declared.Status > 599 {
		return segue.FromCode(r.Code, r.Detail)
	}

	var decls segue.ErrorDecls
	if k := kinds[body.Kind]; k != nil {
		decls = k.Errors
	}

	err := decls.Resolve(declared)
	if declared.Text == "" {
		declared.Text = recoverText(decls, declared, err)
	}

	return &DeclaredError{err, body}
}

// recoverText returns the own text of a declared error whose reply lacks it, as replies that 0.7.0 has sent or stored do. The
// local declaration may yield another text than the handler's, so it counts only if the full text contains it.
func recoverText(decls segue.ErrorDecls, e *segue.ApplicationError, resolved error) string {
	own, _ := decls.Encode(resolved) // the value is not needed

	//stylecheck:prose both texts are the service's
	if own != nil && own.Code == e.Code && own.Text != "" && strings.Contains(e.Message, own.Text) {
		return own.Text
	}

	return string(e.Code)
}

// RefuseInternal returns the error for a gateway request that names an internal message.
func RefuseInternal(kind, message string) error {
	return fmt.Errorf("message %q of kind %s is internal and not available through the gateway: %w", message, kind, segue.ErrUnknownMessage)
}
