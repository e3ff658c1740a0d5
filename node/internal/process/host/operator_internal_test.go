package host

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// Operator gives the tests of this package the commands of package operator, which imports it.
// TestMain sets it.
var Operator struct {
	Register     func(*Host, Config)
	Bodies       map[string]any // a request for each command
	RestoreSteps func(record []byte) []any
	SavedRecord  func(reply handoff.Body) ([]byte, error)
}

const restoreMessage = "$restore"

// runCommand runs a command that must succeed, and returns its reply.
func runCommand(t *testing.T, h *Host, p *process, e *handoff.Effect, name string, body any) handoff.Body {
	t.Helper()

	encoded, err := wire.Marshal(body)
	check(t, err)

	e.Request.Body = handoff.Body{Name: name, Codec: handoff.CodecMsgpack, Bytes: encoded}

	res := h.builtinOf(p.kind, e).call(h, p, e, segue.Token{})
	if res.Refusal != "" {
		t.Fatal(res.Detail)
	}

	return res.Reply.Body
}

// backedUp returns the record that a backup takes of a process.
func backedUp(t *testing.T, h *Host, p *process, e *handoff.Effect) []byte {
	t.Helper()

	e.Request.N = 0

	record, err := Operator.SavedRecord(runCommand(t, h, p, e, handoff.MessageBackup, Operator.Bodies[handoff.MessageBackup]))
	check(t, err)

	return record
}
