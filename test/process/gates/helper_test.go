//go:build e2e || prometheus

package gates_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/canary"
)

func must(t *testing.T, err error) {
	t.Helper()
	fleettest.Must(t, err)
}

func write(t *testing.T, c *canary.Cluster, file, content string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(c.Dir, file), []byte(content), 0o600))
}

// verdict returns the verdict of a rollout's first gate.
func verdict(ro admin.Rollout) string {
	if len(ro.Opinions) == 0 {
		return ""
	}

	return ro.Opinions[0].Verdict
}
