//go:build programs && linux

package ci_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// Compose uses the last line that sets a variable.
func TestComposeKeepsAChosenDurability(t *testing.T) {
	t.Parallel()

	for before, want := range map[string][]string{
		"":                        {"SEGUE_DURABILITY=async"},
		"SEGUE_DURABILITY=sync\n": {"SEGUE_DURABILITY=sync"},
		"SEGUE_PRODUCTION=true\n": nil,
	} {
		dir := t.TempDir()
		settings := filepath.Join(dir, ".env")
		fleettest.Must(t, os.WriteFile(settings, []byte(before), 0o600))
		fleettest.Must(t, os.WriteFile(filepath.Join(dir, "gateway-token"), nil, 0o600))

		cmd := exec.CommandContext(t.Context(), "make", "-o", "image", "-o", "cookie", "compose", "SEGUE_SECRETS="+dir, "ENV_FILE="+settings)
		cmd.Dir = fleettest.Root(t)

		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}

		after, err := os.ReadFile(settings)
		fleettest.Must(t, err)

		if got := regexp.MustCompile(`SEGUE_DURABILITY=.*`).FindAllString(string(after), -1); !slices.Equal(got, want) {
			t.Errorf("from %q, the settings get %q, want %q", before, got, want)
		}
	}
}
