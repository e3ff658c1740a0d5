//go:build e2e

package gates_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/canary"
)

// buildReleased builds the test service with Segue 0.1.0, which has no stores, as Dir/released.
func buildReleased(t *testing.T, c *canary.Cluster) {
	t.Helper()

	const service = "./test/canary/service"

	source, out := fleettest.Checkout(t, fleettest.Released(t)[0], service), t.TempDir()
	must(t, os.WriteFile(filepath.Join(source, service, "database.go"), []byte("package main; func useDatabase(any) error { return nil }"), 0o600))
	fleettest.Run(t, fleet.Build(source, out, service))
	must(t, os.Rename(filepath.Join(out, "service"), filepath.Join(c.Dir, "released")))
}

// Owners on the released version cannot compare answers. The report says so, and the leader, which
// does not know the gate, completes the rollout.
func TestAnswersOfTheReleasedVersionAreNotCompared(t *testing.T) {
	c := canary.New(t)
	buildReleased(t, c)

	c.Program = "released"
	leader := c.Start("1.0.0")
	c.Program = "service"
	next := c.Start("1.0.1")

	_, err := fleet.Post(t.Context(), http.DefaultClient, "http://"+leader.Addrs.Gateway+"/v1/call/account/ada/deposit", `{"cents": 1}`)
	must(t, err)

	var ro admin.Rollout

	c.Eventually(func() (err error) {
		ro, err = next.Admin.StartRollout(t.Context(), admin.StartRequest{To: "1.0.1", StageMS: 1, Gates: []string{admin.GateAnswers}})

		return err
	})

	r := ro.Ledger.Answers
	if r == nil || r.Verdict != admin.AnswersNoData || len(r.Compared) > 0 || !strings.Contains(strings.Join(ro.Warnings, " "), "cannot compare answers") {
		t.Fatalf("report is %+v, with warnings %q", r, ro.Warnings)
	}

	c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.Completed })
}

// A leader of the released version can neither decrypt credentials nor count crashes.
func TestLeaderOfTheReleasedVersion(t *testing.T) {
	check := newGuardedCheck(t)
	c := canary.New(t)
	buildReleased(t, c)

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

// startReleased starts release 1.0.0 on the released version of Segue with an index. Later nodes run this version.
func startReleased(t *testing.T, index int) *canary.Cluster {
	t.Helper()

	const service = "./test/canary/service"

	c, out := canary.New(t), t.TempDir()
	fleettest.Run(t, fleet.Build(fleettest.Checkout(t, fleettest.Released(t)[index], service), out, service))
	must(t, os.Rename(filepath.Join(out, "service"), filepath.Join(c.Dir, "released")))

	c.Program = "released"
	c.Start("1.0.0")
	c.Program = "service"

	return c
}

// A leader on Segue 0.5.0 reads the usage of newer nodes, and its summary lacks their file descriptors.
func TestResourcesGateUnderALeaderOfSegue050(t *testing.T) {
	c := startReleased(t, 4)
	next := c.Start("1.0.1", "SEGUE_AUTO_ROLLOUT=true", "SEGUE_ROLLOUT_GATES=answers,resources", "SEGUE_ROLLOUT_STAGE_TIME=10m")

	c.Await(func(admin.Rollout) bool {
		ro, err := next.Admin.Rollout(t.Context(), 0)
		if err != nil || ro.Measurements == nil || ro.Measurements.Resources == nil {
			return false
		}

		if r := ro.Measurements.Resources; r.New.Goroutines == 0 || r.Old.FileDescriptors != nil {
			t.Errorf("got %+v", r)
		}

		return true
	})
}

// A leader on Segue 0.4.0 would wait for ever for the resources gate, so a newer node evaluates the gates.
func TestResourcesGateUnderALeaderOfSegue040(t *testing.T) {
	c := startReleased(t, 3)
	next := c.Start("1.0.1", "SEGUE_AUTO_ROLLOUT=true", "SEGUE_ROLLOUT_GATES=errors,resources", "SEGUE_ROLLOUT_STAGE_TIME=1s", "SEGUE_ROLLOUT_BAKE=1s")

	c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.Completed })

	ro, err := next.Admin.Rollout(t.Context(), 0)
	if err != nil || len(ro.Opinions) < 2 || !strings.Contains(ro.Opinions[1].Why, "not judged, because a node runs Segue 0.4.0") {
		t.Errorf("got %+v, %v", ro.Opinions, err)
	}
}
