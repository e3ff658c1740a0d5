//go:build programs && linux

package ci_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// An installation without a gateway token gets one, and keeps its cookie and its durability.
func TestComposeCompletesAnInstallation(t *testing.T) {
	t.Parallel()

	const chosen = "SEGUE_DURABILITY=async\n"

	dir := t.TempDir()

	// The script stands in for "go run ./cmd/segue cookie gen FILE".
	for name, content := range map[string]string{".env": chosen, "cookie": "kept", "admin-token": "kept", "go.sh": `printf new >"$5"`} {
		fleettest.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}

	cmd := exec.CommandContext(t.Context(), "make", "-o", "image", "compose",
		"GO=sh "+filepath.Join(dir, "go.sh"), "SEGUE_SECRETS="+dir, "ENV_FILE="+filepath.Join(dir, ".env"))
	cmd.Dir = fleettest.Root(t)

	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}

	for name, want := range map[string]string{".env": chosen + "SEGUE_SECRETS=", "cookie": "kept", "admin-token": "kept", "gateway-token": "new"} {
		got, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || !strings.HasPrefix(string(got), want) {
			t.Errorf("%s has %q (%v), want it to begin with %q", name, got, err, want)
		}
	}
}
