//go:build e2e

package gates_test

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/test/canary"
)

// buildReleased builds the test service with Segue 0.1.0, as Dir/released.
const buildReleased = `mkdir "$0/source" && git archive $(head -n 1 .ci/released) | tar -x -C "$0/source" &&
mkdir "$0/source/service" && cp test/canary/service/main.go "$0/source/service" &&
echo 'package main; func useDatabase(any) error { return nil }' >"$0/source/service/database.go" && go -C "$0/source" build -o "$0/released" ./service`

// A leader of the released version can neither decrypt credentials nor count crashes.
func TestLeaderOfTheReleasedVersion(t *testing.T) {
	check := newGuardedCheck(t)
	c := canary.New(t)

	build := exec.CommandContext(t.Context(), "sh", "-c", buildReleased, c.Dir)
	build.Dir = "../.."

	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the released version: %v\n%s", err, out)
	}

	c.Program = "released"
	leader := c.Start("1.0.0")
	c.Program = "service"
	next := c.Start("1.0.1")
	o := &outputs{t: t, c: c, seen: map[string][]byte{}}

	start := func(n *canary.Node) {
		t.Helper()

		_, err := n.Admin.StartRollout(t.Context(), admin.StartRequest{
			To: "1.0.1", Stages: []int{50, 100}, StageMS: 1, BakeMS: time.Hour.Milliseconds(), Gates: []string{check.gate(), "errors"},
		})
		must(t, err)
		c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.Baking })
	}

	// The gate works, and the leader never sees its password.
	start(next)
	check.sick.Store(true)
	c.Await(func(ro admin.Rollout) bool {
		return ro.Phase == admin.RolledBack && strings.Contains(ro.Message, "503")
	})
	o.pages(next)
	o.files(leader)

	// Two crashes roll back.
	check.sick.Store(false)

	first, second := c.Start("1.0.1"), c.Start("1.0.1")

	start(next)
	first.Kill()
	second.Kill()
	c.Await(func(ro admin.Rollout) bool {
		return ro.Phase == admin.RolledBack && strings.HasPrefix(ro.Message, "crashes: 2")
	})

	// A gate that the released version has stored in clear text is masked by newer nodes and clients.
	start(leader)
	check.sick.Store(true)
	c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.RolledBack })
	o.commands(leader)
	o.pages(next)
	o.check()
}
