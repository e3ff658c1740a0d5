package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

func write(t *testing.T, name, text string) {
	t.Helper()

	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// replace replaces a text in a file of the shop.
func replace(t *testing.T, name, old, text string) {
	t.Helper()

	b, err := os.ReadFile(name)
	if err != nil || !strings.Contains(string(b), old) {
		t.Fatalf("%s has no %q (%v)", name, old, err)
	}

	write(t, name, strings.Replace(string(b), old, text, 1))
}

func TestStatePlanRefuses(t *testing.T) {
	dir := t.TempDir()
	files := []string{filepath.Join(dir, "old"), filepath.Join(dir, "new")}

	for i, kinds := range [][]schema.Schema{
		{schema.MustDefine[string]("cart", 1)},
		{schema.MustDefine[bool]("cart", 1), schema.MustDefine[bool]("shelf", 1)},
	} {
		f, err := (&lock.File{}).Freeze(lock.Release{Number: "1.0.0", Schemas: kinds})
		if err != nil {
			t.Fatal(err)
		}

		write(t, files[i], f.String())
	}

	a, out, errs := testApp(nil)
	if code := a.run(t.Context(), append([]string{"state", "plan"}, files...)); code != exitRefused ||
		!strings.Contains(out.String(), "diverged") || !strings.Contains(out.String(), "OLD does not define the kind") || !strings.Contains(errs.String(), "would be refused because of cart") {
		t.Errorf("two shapes under one number: exit code %d, want %d\n%s%s", code, exitRefused, out, errs)
	}

	replace(t, files[0], "is string", "is bytes")

	a, _, errs = testApp(nil)
	if code := a.run(t.Context(), append([]string{"state", "plan"}, files...)); code != exitUsage || !strings.Contains(errs.String(), "was edited") {
		t.Errorf("an edited lock: exit code %d, want %d\n%s", code, exitUsage, errs)
	}
}
