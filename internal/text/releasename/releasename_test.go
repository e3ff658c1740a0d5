package releasename_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/text/releasename"
)

// Names are stored in Raft logs, and must be the same for all versions of Segue.
func TestJoin(t *testing.T) {
	t.Parallel()

	for _, c := range []struct{ version, revision, want string }{
		{"1.0.0", "", "1.0.0"},
		{"1.0.0", "1.0.0", "1.0.0"},
		{"1.0.0", "1.0.0-b", "1.0.0+cfg.b"},
		{"1.0.0", "7d4b9c8f65", "1.0.0+cfg.7d4b9c8f65"},
		{"1.0.0+dirty", "2", "1.0.0+dirty.cfg.2"},
		{"1.0.0-rc.cfg.1", "", "1.0.0-rc.cfg.1"},
		{"1.0.0", "any_text @ all", "1.0.0+cfg.7a62070825"},
	} {
		got := releasename.Join(c.version, c.revision)
		if got != c.want || releasename.Version(got) != c.version {
			t.Errorf("Join(%q, %q) = %q with version %q, want %q", c.version, c.revision, got, releasename.Version(got), c.want)
		}

		if !releasename.Matches(got, c.version) || !releasename.Matches(got, got) || releasename.Matches(got, c.version+"+cfg.other") {
			t.Errorf("%q must match only itself and its version", got)
		}
	}
}
