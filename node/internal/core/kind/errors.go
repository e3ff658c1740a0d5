package kind

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// ReplyError rebuilds the error of a reply. The kind is nil if this release does not know it.
func ReplyError(k *Kind, r *handoff.Reply) error {
	if r.Code != segue.ErrHandler.Code() || len(r.Body.Bytes) == 0 {
		return segue.FromCode(r.Code, r.Detail)
	}

	declared := &segue.ApplicationError{Message: r.Detail}
	if json.Unmarshal(r.Body.Bytes, declared) != nil || declared.Status < 400 || declared.Status > 599 {
		return segue.FromCode(r.Code, r.Detail)
	}

	var decls segue.ErrorDecls
	if k != nil {
		decls = k.Errors
	}

	err := decls.Resolve(declared)
	if declared.Text == "" {
		declared.Text = recoverText(decls, declared, err)
	}

	return err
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
