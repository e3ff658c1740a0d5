//go:build programs && linux

package ci_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

func TestScriptHelpListsEightTargetsOrAll(t *testing.T) {
	t.Parallel()

	root := fleettest.Root(t)
	targets := func(pattern, text string) (names []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			names = append(names, m[1])
		}

		slices.Sort(names)

		return slices.Compact(names)
	}
	listed := func(help string) []string {
		return targets(`(?m)^ *(\S+)  +\S`, fleettest.Run(t, fleet.Command{Dir: root, Args: []string{"make", help}}))
	}

	if common := listed("help"); len(common) != 8 {
		t.Errorf("make help lists %q, want eight targets", common)
	}

	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	fleettest.Must(t, err)

	if diff := cmp.Diff(targets(`(?m)^([a-z0-9-]+):`, string(makefile)), listed("help-all")); diff != "" {
		t.Errorf("make help-all (-Makefile +listed):\n%s", diff)
	}
}
