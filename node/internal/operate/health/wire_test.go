package health_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/operate/health"
)

func TestReportWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "report", &health.Report{Stalls: map[string]string{"calls": "why"}})
}
