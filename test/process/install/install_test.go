//go:build e2e

// Package install_test installs Segue outside the checkout, the way users do.
package install_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const module = fleet.Module

// run runs a command in dir with additional environment variables and returns its output.
func run(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()

	return fleettest.Run(t, fleet.Command{Dir: dir, Env: env, Args: args})
}

// checkDemo runs the demo in an empty directory, with nothing on the path.
func checkDemo(t *testing.T, cli, to string) {
	t.Helper()

	dir := t.TempDir()
	out := run(t, dir, []string{"PATH=" + dir}, cli, "demo", "--nodes", "1", "--processes", "50", "--to", to, "-o", "json")

	var report struct {
		Writes struct {
			Acknowledged int `json:"acknowledged"`
		} `json:"writes"`
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil || report.Writes.Acknowledged == 0 {
		t.Errorf("the demo reports no acknowledged writes (%v):\n%s", err, out)
	}

	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the demo left %v (%v), want an empty directory", left, err)
	}
}

func TestArchive(t *testing.T) {
	dist := t.TempDir()
	run(t, "../../..", nil, "make", "dist", "DIST="+dist, "PLATFORMS="+runtime.GOOS+"/"+runtime.GOARCH)

	name := fmt.Sprintf("segue_%s_%s_%s", segue.Version, runtime.GOOS, runtime.GOARCH)

	archive, err := os.ReadFile(filepath.Join(dist, name+".tar.gz"))
	if err != nil {
		t.Fatal(err)
	}

	sums, err := os.ReadFile(filepath.Join(dist, "SHA256SUMS"))
	if want := fmt.Sprintf("%x  %s.tar.gz\n", sha256.Sum256(archive), name); err != nil || string(sums) != want {
		t.Errorf("SHA256SUMS = %q, %v, want %q", sums, err, want)
	}

	run(t, dist, nil, "tar", "-xzf", name+".tar.gz", name+"/segue", name+"/LICENSE")
	checkDemo(t, filepath.Join(dist, name, "segue"), "2.0.0")
	checkBadRelease(t, filepath.Join(dist, name, "segue"))
}

// TestGit fetches the committed HEAD, with the module's URL redirected to this repository.
func TestGit(t *testing.T) {
	t.Parallel()

	repository, commit, _ := strings.Cut(run(t, ".", nil, "git", "rev-parse", "--show-toplevel", "HEAD"), "\n")
	cache, proxy, _ := strings.Cut(run(t, ".", nil, "go", "env", "GOMODCACHE", "GOPROXY"), "\n")
	bin := t.TempDir()
	env := []string{
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
		"GOPRIVATE=" + module, "GOBIN=" + bin,
		// Unpublished commits stay out of the real module cache, which only supplies dependencies.
		"GOMODCACHE=" + t.TempDir(), "GOPROXY=file://" + cache + "/cache/download," + proxy,
		// Compiling as "make dist" does reuses its build cache.
		"GOFLAGS=-modcacherw -trimpath " + os.Getenv("GOFLAGS"), "CGO_ENABLED=0",
	}

	t.Run("cli", func(t *testing.T) {
		t.Parallel()

		run(t, bin, env, "go", "install", module+"/cmd/segue@"+commit)
		checkDemo(t, filepath.Join(bin, "segue"), "1.0.1")
	})

	// Users do not get the adapter's replace directive: it must build with the version it requires.
	t.Run("otelsegue", func(t *testing.T) {
		t.Parallel()

		dir := t.TempDir()
		run(t, dir, env, "go", "mod", "init", "example.com/service")
		run(t, dir, env, "go", "get", module+"/otelsegue@"+commit)
		run(t, dir, env, "go", "build", module+"/otelsegue")
		run(t, dir, env, "go", "get", module+"@"+commit, module+"/otelsegue@"+commit)
	})
}

// checkBadRelease requires the demo to stop its faulty release, without a failed request.
func checkBadRelease(t *testing.T, cli string) {
	t.Helper()

	out := run(t, t.TempDir(), nil, cli, "demo", "--bad-release", "--nodes", "1", "--processes", "10")
	if text := strings.Join(strings.Fields(out), " "); !strings.Contains(text, "campaign.total reply.Cents unexpected") {
		t.Errorf("the demo does not show the wrong total:\n%s", out)
	}
}
