package api

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestAPIWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "leave", &LeaveRequest{Inc: 5})
	wiretest.Message(t, "dead-senders", &DeadSendersResponse{Processes: []string{"a/b"}})
}
