//go:build e2e

package gates_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/test/canary"
)

// startPrevious starts release 1.0.0 on the previous release of Segue, as the leader. Later nodes run this version.
func startPrevious(t *testing.T) (*canary.Cluster, *canary.Node) {
	t.Helper()

	c := canary.New(t)
	must(t, os.Symlink(fleettest.Previous(t, "./test/canary/service"), filepath.Join(c.Dir, "previous")))

	c.Program = "previous"
	leader := c.Start("1.0.0")
	c.Program = "service"

	return c, leader
}

// A leader of the previous release evaluates the gates that either version has sealed, and counts the crashes of newer nodes.
func TestLeaderOfThePreviousRelease(t *testing.T) {
	check := newGuardedCheck(t)
	c, leader := startPrevious(t)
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

	// The gate works, and the leader never stores its password.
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

	// Newer nodes and clients mask a gate that the leader has sealed.
	start(leader)
	check.sick.Store(true)
	c.Await(func(ro admin.Rollout) bool { return ro.Phase == admin.RolledBack })
	o.commands(leader)
	o.pages(next)
	o.check()
}

// A leader of the previous release reads the usage of newer nodes.
func TestResourcesGateUnderThePreviousRelease(t *testing.T) {
	c, _ := startPrevious(t)
	next := c.Start("1.0.1", "SEGUE_AUTO_ROLLOUT=true", "SEGUE_ROLLOUT_GATES=answers,resources", "SEGUE_ROLLOUT_STAGE_TIME=10m")

	c.Await(func(admin.Rollout) bool {
		ro, err := next.Admin.Rollout(t.Context(), 0)
		if err != nil || ro.Measurements == nil || ro.Measurements.Resources == nil {
			return false
		}

		if r := ro.Measurements.Resources; r.New.Goroutines == 0 || r.Old.Goroutines == 0 {
			t.Errorf("got %+v", r)
		}

		return true
	})
}
