package devlog_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/text/devlog"
)

func TestStacksAreUnfolded(t *testing.T) {
	t.Parallel()

	var out strings.Builder

	log := slog.New(slog.NewTextHandler(devlog.UnfoldStacks(&out), nil))
	log.Error("panicked", "key", " stack=\"goroutine 1\n\"", "stack", "goroutine 7:\nmain.f()\n\tmain.go:3\n", "n", 1)

	if want := `key=" stack=\"goroutine 1\n\"" n=1` + "\n\tgoroutine 7:\n\tmain.f()\n\t\tmain.go:3\n"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("the log is %q, want it to end in %q", out.String(), want)
	}
}
