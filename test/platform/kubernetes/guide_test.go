//go:build kubernetes && linux

package kubernetes_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// TestGuide runs all shell blocks of the guide as they are, and so with the chart's defaults. It supplies the images,
// the clients, and the loss from which the guide recovers.
func TestGuide(t *testing.T) {
	t.Parallel()

	i, scripts := newInstallation(t), guideScripts(t)
	follow := func(section string) string {
		script, ok := scripts[section]
		if !ok {
			t.Fatalf("the guide has no commands under %q", section)
		}

		delete(scripts, section)
		i.logf("%s", section)

		// The trap ends a port-forward that a failed script leaves behind. It may have ended already.
		return i.run("bash", "-euo", "pipefail", "-c", `trap 'jobs -p | xargs -r kill 2>/dev/null || true' EXIT`+"\n"+script)
	}

	importGuideImages(t)
	fleettest.Must(t, os.Symlink(filepath.Join(root, "deploy"), filepath.Join(i.dir, "deploy")))
	follow("Install")

	// The backup has all writes of these clients, and none of the later ones.
	saved := i.write()
	saved.verifyFlawless()

	if out := follow("Look at it"); !strings.Contains(out, "HEALTHY") {
		t.Errorf("the status is not healthy:\n%s", out)
	}

	tr := i.write()

	follow("Deploy")
	i.requireOnly(second)
	follow("Roll back")
	i.requireOnly(first)
	tr.verifyFlawless()

	i.loseAllPods()
	follow("Recover")
	saved.verifyFlawless()

	if len(scripts) > 0 {
		t.Errorf("the commands under %q were not run", slices.Sorted(maps.Keys(scripts)))
	}
}

// guideScripts returns the shell blocks of the guide by their heading.
func guideScripts(t *testing.T) map[string]string {
	t.Helper()

	page, err := os.ReadFile(filepath.Join(root, "docs", "guides", "deploy-kubernetes.md"))
	fleettest.Must(t, err)

	scripts := map[string]string{}

	for section := range strings.SplitSeq(string(page), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(text, -1) {
			scripts[heading] += m[1]
		}
	}

	return scripts
}

// importGuideImages stands in for the registry. Like the guide's Dockerfile, its images have only the service.
func importGuideImages(t *testing.T) {
	t.Helper()

	configs := map[string]string{}
	for _, release := range []string{first, second} {
		configs["example.com/shop:"+release] = fmt.Sprintf(`"Entrypoint": ["/service"], "Env": ["RELEASE=%s"]`, release)
	}

	a, path := newArchive(), filepath.Join(t.TempDir(), "images.tar")

	fleettest.Must(t, a.add(configs, filepath.Join(bin, "service")))
	fleettest.Must(t, a.write(path))

	for _, m := range shared.machines {
		fleettest.Must(t, m.importImages(path))
	}
}
