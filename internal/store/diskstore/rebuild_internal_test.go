package diskstore

import (
	"os"
	"path/filepath"
	"testing"
)

func TestFailedReplacementSetsNothingAside(t *testing.T) {
	t.Parallel()

	path := filepath.Join(t.TempDir(), "store.db")
	if err := os.WriteFile(path, []byte("records"), 0o600); err != nil {
		t.Fatal(err)
	}

	r := rebuild{path: path, damage: Damage{SetAside: asidePaths(path)[0]}}
	if err := r.replace(path + ".missing"); err == nil {
		t.Fatal("replace succeeded without a new file")
	}

	if content, err := os.ReadFile(path); string(content) != "records" {
		t.Errorf("the file has %q, %v, want its records", content, err)
	}

	if !absent(r.damage.SetAside) {
		t.Errorf("%s remains, and counts towards the limit of %d rebuilds", r.damage.SetAside, maxSetAside)
	}
}
