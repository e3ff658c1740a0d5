package node

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"
)

func TestWhatIdentifiesABuild(t *testing.T) {
	t.Parallel()

	id := func(executable string, settings ...debug.BuildSetting) string {
		path := filepath.Join(t.TempDir(), "program")
		if err := os.WriteFile(path, []byte(executable), 0o600); err != nil {
			t.Fatal(err)
		}

		return buildOf(&debug.BuildInfo{Settings: settings}, path).ID
	}

	var (
		clean  = debug.BuildSetting{Key: "vcs.modified", Value: "false"}
		dirty  = debug.BuildSetting{Key: "vcs.modified", Value: "true"}
		first  = debug.BuildSetting{Key: "vcs.revision", Value: "a"}
		second = debug.BuildSetting{Key: "vcs.revision", Value: "b"}
	)

	for name, c := range map[string]struct {
		a, b string
		same bool
	}{
		"one executable":          {id("x"), id("x"), true},
		"one commit, other flags": {id("x", first, clean), id("y", first, clean), false},
		"two executables":         {id("x"), id("y"), false},
		"uncommitted changes":     {id("x", first, dirty), id("y", first, dirty), false},
		"two commits":             {id("x", first, clean), id("x", second, clean), false},
	} {
		if (c.a == c.b) != c.same {
			t.Errorf("%s: the IDs are %s and %s", name, c.a, c.b)
		}
	}
}
