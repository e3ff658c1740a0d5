//go:build prometheus

package gates_test

import (
	"os/exec"
	"testing"
)

func TestAlertsNameSlowParts(t *testing.T) {
	t.Parallel()

	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", "testdata/alerts.yml").CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
