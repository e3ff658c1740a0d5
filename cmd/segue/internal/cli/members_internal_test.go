package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// The cluster has every type of member problem. The golden files hold the command's output, and both streams as a
// terminal shows them.
func TestMembersInTrouble(t *testing.T) {
	t.Parallel()

	cluster, err := apitest.Trouble()
	if err != nil {
		t.Fatal(err)
	}

	environ := serve(t, httpapi.Admin(apitest.New(cluster), httpapi.Options{}))

	for file, args := range map[string][]string{
		"trouble.txt":      {"members"},
		"trouble.wide.txt": {"members", "-o", "wide"},
		"trouble.some.txt": {"members", "--status", "silent,unreachable"},
		"trouble.json":     {"members", "-o", "json"},
	} {
		a, out, errs := testApp(environ)
		if code := a.run(t.Context(), args); code != exitOK {
			t.Errorf("segue %s exits with %d: %s", strings.Join(args, " "), code, errs)
		}

		want := string(apitest.TroubleJSON())
		if file != "trouble.json" {
			want = golden(t, file, out.String()+errs.String())
		}

		if diff := cmp.Diff(strings.TrimSpace(want), strings.TrimSpace(out.String()+errs.String())); diff != "" {
			t.Errorf("segue %s, %s (-want +got):\n%s", strings.Join(args, " "), file, diff)
		}
	}
}

// golden reads a golden file. UPDATE_GOLDEN=1 writes it.
func golden(t *testing.T, name, got string) string {
	t.Helper()

	path := filepath.Join("testdata", "members", name)
	if os.Getenv("UPDATE_GOLDEN") == "1" {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	return string(want)
}
