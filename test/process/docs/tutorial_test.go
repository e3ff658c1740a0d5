//go:build e2e

package docs_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// TestTutorial runs the tutorial in one shell in an empty directory. It departs
// from the text only in using free ports.
func TestTutorial(t *testing.T) {
	t.Parallel()

	runPage(t, withFreePorts(t, withDefaultAddrs(read(t, "docs/tutorial.md"))))
}

// TestProductionGuide runs docs/guides/production.md on the two releases of the tutorial. It departs from the text only in
// using shorter stages and a loopback network of its own, and in building within the checkout's module.
func TestProductionGuide(t *testing.T) {
	t.Parallel()

	sources := regexp.MustCompile("(?s)`(?:page|main).go`:\n\n```go\n.*?```\n").FindAllString(read(t, "docs/tutorial.md"), -1)
	if len(sources) != 3 {
		t.Fatalf("the tutorial has %d source files, want page.go, main.go and the second page.go", len(sources))
	}

	sh := func(script string) string { return "```sh\n" + script + "\n```\n" }
	inCheckout := func(page string) string {
		return regexp.MustCompile(`go build -o (\S+)`).ReplaceAllString(page, `go -C "$$CHECKOUT" build -o "$$PWD/$1" "$$PWD"/*.go`)
	}
	build := func(release string) string { return sh(inCheckout("go build -o pages-" + release)) }
	network := fmt.Sprintf("127.%d.%d.", 1+rand.N(99), rand.N(256))

	runPage(t, sh(`mkdir pages; cd pages; go -C "$CHECKOUT" install ./cmd/segue; segue cookie gen cookie`)+
		sources[0]+sources[1]+build("1.0.0")+sources[2]+build("1.1.0")+
		sh("export SEGUE_ROLLOUT_STAGE_TIME=1s SEGUE_ROLLOUT_BAKE=1s")+
		strings.ReplaceAll(inCheckout(read(t, "docs/guides/production.md")), "127.0.1.", network))
}

// runPage runs the blocks of a page, and checks that the output which it shows appears in order.
func runPage(t *testing.T, page string) {
	t.Helper()

	script, outputs := tutorialScript(t, page)
	if len(outputs) == 0 {
		t.Fatal("the page shows no output")
	}

	dir, bin := t.TempDir(), t.TempDir()
	shell := fleettest.New(t).Start("tutorial", fleet.Command{
		Args: []string{"bash", "-euo", "pipefail", "-c", script}, Dir: dir,
		Env: []string{
			"CHECKOUT=" + fleettest.Root(t), "GOBIN=" + bin, "PATH=" + bin + ":" + os.Getenv("PATH"), "GOWORK=off",
			"XDG_STATE_HOME=" + t.TempDir(),
		},
	})

	if err := shell.Wait(fleettest.Context(t, 8*time.Minute), 0); err != nil {
		logs, _ := filepath.Glob(filepath.Join(dir, "*", "*.log"))
		for _, name := range logs {
			t.Logf("%s:\n%s", name, read(t, name))
		}

		t.Fatal(err)
	}

	rest := shell.Log()
	t.Logf("output:\n%s", rest)

	for _, want := range outputs {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("the output lacks %s, or has it too early", want)
		}
	}
}

// tutorialScript turns sh blocks into commands, go blocks into the files named
// just before them, and text blocks into expected output.
func tutorialScript(t *testing.T, page string) (script string, outputs []string) {
	t.Helper()

	var b strings.Builder

	block := regexp.MustCompile("(?s)(?:`([\\w.]+)`:\n\n)?```(\\w*)\n(.*?)```")
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		file, body := m[1], m[3]

		switch language := m[2]; {
		case language == "sh":
			b.WriteString(body)
		case language == "go" && file != "":
			fmt.Fprintf(&b, "cat >%s <<'EOF'\n%sEOF\n", file, body)
		case language == "text":
			outputs = append(outputs, strings.TrimSpace(body))
		default:
			t.Fatalf("cannot run this block:\n%s", m[0])
		}
	}

	return b.String(), outputs
}

// withDefaultAddrs spells out the addresses that the tutorial leaves to defaults, so that they can be replaced.
func withDefaultAddrs(page string) string {
	return strings.NewReplacer(
		"go install tool\n", "go install tool\nexport SEGUE_ADDR=127.0.0.1:7950 HTTP_ADDR=127.0.0.1:8080\n",
		"segue dev &", "segue dev -- --admin 127.0.0.1:7950 --gateway 127.0.0.1:7980 &",
		"./pages-1.0.0 ", "./pages-1.0.0 --bind 127.0.0.1:7946 --data 127.0.0.1:7947 --admin 127.0.0.1:7950 ",
		"./pages-1.1.0 ", "./pages-1.1.0 --data 127.0.0.1:7957 ",
	).Replace(page)
}

func withFreePorts(t *testing.T, page string) string {
	t.Helper()

	var pairs []string

	for addr := range matches(`(127\.0\.0\.1:\d+)`, page) {
		pairs = append(pairs, addr, fleettest.Addr(t))
	}

	return strings.NewReplacer(pairs...).Replace(page)
}
