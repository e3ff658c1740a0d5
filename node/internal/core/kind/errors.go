package kind

import (
	"encoding/json"
	"fmt"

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

	if k == nil {
		return declared
	}

	return k.Errors.Resolve(declared)
}

// RefuseInternal returns the error for a gateway request that names an internal message.
func RefuseInternal(kind, message string) error {
	return fmt.Errorf("message %q of kind %s is internal and not available through the gateway: %w", message, kind, segue.ErrUnknownMessage)
}
