package peer

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestPeerWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "question", &request{Method: MethodDryRun, Body: []byte{0xc0}})
}
