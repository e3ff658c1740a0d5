package schematest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/schema/lock"
)

// The package cannot refer to types declared in its tests. The guard must omit them and every type that contains
// them.
type (
	Cart struct {
		Items []Item
		Made  time.Time
		Of    lock.Fixture
		Large section.Map[string, Item]
	}
	Item struct{ Name string }
)

const source = `package schematest

import (
	"time"

	"github.com/segue-cluster/segue/internal/schema/lock"
	"github.com/segue-cluster/segue/handoff/section"
)

type Cart struct {
	Items []Item
	Made  time.Time
	Of    lock.Fixture
	Large section.Map[string, Item]
}
`

func TestGuard(t *testing.T) {
	const self = "github.com/segue-cluster/segue/handoff/schema/schematest"

	schemas := []schema.Schema{schema.MustDefine[Cart]("cart", 1)}

	for _, tt := range []struct {
		name, source string
		want, lacks  []string
	}{
		{"all types", source + "type Item struct{ Name string }\n", []string{
			`import lock "github.com/segue-cluster/segue/internal/schema/lock"`, `import time "time"`, "func _(x *Item)",
			"func _(x *lock.Fixture)", "Made  time.Time", "Large section.Map[string, Item]", "Sum  [32]uint8",
		}, nil},
		{"a type of tests", source, []string{"func _(x *lock.Fixture)", "the program guard Cart:"}, []string{"x *Cart", "Item", `"time"`}},
		{"a name that is not imported", "package schematest\n\ntype Item struct{ Name string }\n", []string{"func _(x *Item)"}, []string{"lock.Fixture", "Cart"}},
		{"no type", "package schematest\n", nil, []string{"package"}},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "cart.go"), []byte(tt.source), 0o600); err != nil {
			t.Fatal(err)
		}

		got, err := guardOf(dir, self, schemas)
		if err != nil {
			t.Fatal(err)
		}

		for _, want := range tt.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: the guard lacks %q:\n%s", tt.name, want, got)
			}
		}

		for _, not := range tt.lacks {
			if strings.Contains(got, not) {
				t.Errorf("%s: the guard has %q:\n%s", tt.name, not, got)
			}
		}
	}
}

func TestKeep(t *testing.T) {
	dir := t.TempDir()
	r := lock.Release{Number: "1.0.0", Schemas: []schema.Schema{schema.MustDefine[Cart]("cart", 1)}}
	files := []string{lock.Name, lock.PageName}

	if err := syncFiles(dir, "", r); err == nil || !strings.Contains(err.Error(), `state.lock is out of date from line 1: run "segue state freeze"`) {
		t.Errorf("without files: keep() = %v, want an error that says so", err)
	}

	t.Setenv("UPDATE_GOLDEN", "1")

	if err := syncFiles(dir, "", r); err != nil {
		t.Fatal(err)
	}

	t.Setenv("UPDATE_GOLDEN", "")

	if err := syncFiles(dir, "", r); err != nil {
		t.Errorf("after it wrote: keep() = %v, want nil", err)
	}

	for _, name := range files {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}

		if err := os.WriteFile(filepath.Join(dir, name), append(b, "\n# A note.\n"...), 0o600); err != nil {
			t.Fatal(err)
		}

		if err := syncFiles(dir, "", r); err == nil || !strings.Contains(err.Error(), name+" is out of date") {
			t.Errorf("%s was edited: keep() = %v, want an error that says so", name, err)
		}
	}
}

func TestPackageOf(t *testing.T) {
	for function, want := range map[string]string{
		"example.com/shop.TestState":                  "example.com/shop",
		"example.com/shop_test.TestState.func1":       "example.com/shop",
		"example.com/donation/v1%2e0%2e0.TestState.2": "example.com/donation/v1.0.0",
	} {
		if got := packageOf(function); got != want {
			t.Errorf("packageOf(%s) = %s, want %s", function, got, want)
		}
	}
}
