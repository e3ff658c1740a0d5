//go:build programs && linux

package ci_test

import (
	"strings"
	"testing"
)

func TestScriptReleasesOnlyTheTagOfItsVersion(t *testing.T) {
	t.Parallel()

	m := newMachine(t, map[string]string{"version.go": `const Version = "1.2.3"`})
	m.stub("make", "mkdir -p dist/release && touch dist/release/segue_1.2.3_linux_amd64.tar.gz")
	m.stub("gh", "")

	output, ok := m.run("bash", ".ci/release", "v1.2.4")
	if calls := m.called("make", "gh"); ok || !strings.Contains(output, "version.go has 1.2.3") || len(calls) > 0 {
		t.Errorf("for another tag, the script called %q and printed:\n%s", calls, output)
	}

	output, ok = m.run("bash", ".ci/release", "v1.2.3")

	calls := m.called("gh release create v1.2.3 --draft")
	if !ok || len(calls) != 1 || !strings.HasSuffix(calls[0], " dist/release/segue_1.2.3_linux_amd64.tar.gz dist/release/SHA256SUMS") {
		t.Errorf("for its tag, the script called %q and printed:\n%s", calls, output)
	}
}
