//go:build programs

package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// shop is a service as a user writes it, in a module of its own.
const shop = `package shop

import "github.com/segue-cluster/segue/handoff/schema"

type Cart struct {
	Items []string
	cache int ` + "`msgpack:\"-\"`" + `
}

func CartKind() *schema.Kind[Cart] {
	return schema.MustDefine[Cart]("cart", 1)
}
`

const shopTest = `package shop_test

import (
	"testing"

	"example.com/shop"
	"github.com/segue-cluster/segue/handoff/schema/schematest"
)

const release = "1.0.0"

func TestState(t *testing.T) {
	schematest.Run(t, shop.CartKind(), schematest.Sample("one", shop.Cart{Items: []string{"tea"}}))
	schematest.Lock(t, release, "testdata", shop.CartKind())
}
`

// module makes the module of the shop, with this one in place of a download, and
// returns its directory.
func module(t *testing.T) string {
	t.Helper()

	root, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}

	needs, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}

	sums, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()

	text := regexp.MustCompile(`(?m)^module .*$`).ReplaceAllString(string(needs), "module example.com/shop")
	write(t, filepath.Join(dir, "go.mod"), text+"\nrequire github.com/segue-cluster/segue v0.0.0\n\nreplace github.com/segue-cluster/segue => "+root+"\n")
	write(t, filepath.Join(dir, "go.sum"), string(sums))
	write(t, filepath.Join(dir, "shop.go"), shop)

	return dir
}

// A service is frozen. A type change without a new version is then rejected, and one with a new version accepted.
func TestStateOfAService(t *testing.T) {
	t.Parallel()

	dir := module(t)

	run := func(code int, want, program string, args ...string) {
		t.Helper()

		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir

		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
			t.Fatalf("%s %v: %v, want code %d with %q in\n%s", program, args, err, code, want, out)
		}
	}
	segue := func(code int, want string, args ...string) {
		t.Helper()
		run(code, want, "segue", args...)
	}

	segue(4, "state.lock does not exist", "state", "docs")
	segue(4, `no test whose name matches "State" calls schematest.Lock in .`, "state", "freeze")

	write(t, filepath.Join(dir, "shop_test.go"), shopTest)
	write(t, filepath.Join(dir, "embed.go"), "package shop\n\nimport _ \"embed\"\n\n//go:embed state.lock\nvar stateLock string\n")
	segue(1, "create an empty state.lock there", "state", "freeze")

	write(t, filepath.Join(dir, "state.lock"), "")
	segue(0, "cart        1  1.0.0", "state", "freeze")

	b, err := os.ReadFile(filepath.Join(dir, "state.lock"))
	if err != nil {
		t.Fatal(err)
	}

	write(t, filepath.Join(dir, "old.lock"), string(b))

	replace(t, filepath.Join(dir, "shop_test.go"), `"1.0.0"`, `"1.0.1"`)
	replace(t, filepath.Join(dir, "shop.go"), "Items []string", "Items []string\n\tOwner string")
	run(1, `(a type has changed; run "segue state freeze --write"):17:5: cannot convert x`, "go", "build", ".")
	segue(1, `add schema.Add("Owner", "")`, "state", "freeze")

	replace(t, filepath.Join(dir, "shop.go"), `"cart", 1`, `"cart", 2, schema.Lens(1, "Carts have owners.", schema.Add("Owner", ""))`)
	write(t, filepath.Join(dir, "law_test.go"), "package shop\n\nimport \"testing\"\n\nfunc TestStateLaws(t *testing.T) { t.Error(\"broken\") }\n")
	segue(1, "state.lock is up to date, but a test fails", "state", "freeze")

	write(t, filepath.Join(dir, "law_test.go"), "package shop\n")
	segue(0, "no new versions", "state", "freeze")
	run(0, "ok", "go", "test", "-vet=off", ".")

	segue(0, "convert  rollback     1 -> 2, and back by 2 -> 1", "state", "plan", "old.lock", "state.lock")
	segue(0, "Carts have owners.", "state", "docs")
	segue(0, `"verdict": "convert"`, "state", "plan", "old.lock", "state.lock", "-o", "json")

	replace(t, filepath.Join(dir, "shop.go"), "Owner string", "Buyer string")
	replace(t, filepath.Join(dir, "shop.go"), `Add("Owner"`, `Add("Buyer"`)

	if err := os.RemoveAll(filepath.Join(dir, "testdata", "cart", "v2")); err != nil {
		t.Fatal(err)
	}

	segue(0, `version 2 of kind "cart" has changed within release 1.0.1`, "state", "freeze")
}
