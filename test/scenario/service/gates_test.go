//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The leader marks a crashed node with an embedded store as draining, to reserve its shards. That is no graceful stop.
func TestCrashWithReservedShardsCounts(t *testing.T) {
	t.Parallel()

	for name, replaced := range map[string]bool{"it stays away": false, "a new node takes its name": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { crashWithReservedShards(t, replaced) })
		})
	}
}

func crashWithReservedShards(t *testing.T, replaced bool) {
	t.Helper()

	c := testcluster.Volatile(seguetest.New(t))
	embedded := func(version, name string) node.Config {
		cfg := release(version)
		cfg.Name = name
		cfg.Durability = node.DurabilitySync
		cfg.DataDir = t.TempDir()

		return cfg
	}

	old := c.Start(embedded("1.0.0", "old"))
	c.Start(embedded("1.0.1", "steady"))
	flaky := c.Start(embedded("1.0.1", "flaky"))

	for i := range 50 {
		expect(t, old, fmt.Sprint(i), "add", 1)
	}

	// Without a bake, no mirror takes the shards over before they are reserved.
	_, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{
		To: "1.0.1", Stages: []int{50, 100}, StageMS: time.Hour.Milliseconds(), Gates: []string{"crashes"},
	})
	if err != nil {
		t.Fatal(err)
	}

	c.Advance(5 * time.Second)
	c.Kill(flaky)

	if replaced {
		c.Launch(embedded("1.0.1", "flaky"))
	}

	c.Advance(time.Minute)

	ro, err := old.Admin().Rollout(t.Context(), 0)
	if err != nil || !strings.HasPrefix(ro.Opinions[0].Why, "crashes: 1 on") {
		t.Errorf("after one crash: %+v, %v", ro.Opinions, err)
	}
}

// The second crash of the new release rolls it back, even though the leader changed after the first.
// A graceful restart is not a crash.
func TestCrashLoopRollsBack(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		former := release("1.0.0")
		former.Expect, former.Join = 3, []string{c.Addr("node1"), c.Addr("node2"), c.Addr("node3")}
		old := []*seguetest.Node{c.Launch(former), c.Launch(former), c.Launch(former)}
		c.WaitReady(old...)

		next := release("1.0.1")
		c.Start(next)
		next.Name, next.DataDir = "flaky", t.TempDir()
		flaky := c.Start(next)

		for i := range 50 {
			expect(t, old[0], fmt.Sprint(i), "add", 1)
		}

		_, err := c.Admin().StartRollout(t.Context(), admin.StartRequest{
			To: "1.0.1", Stages: []int{50, 100}, StageMS: time.Hour.Milliseconds(), BakeMS: time.Hour.Milliseconds(), Gates: []string{"errors"},
		})
		if err != nil {
			t.Fatal(err)
		}

		c.Advance(5 * time.Second)

		if err := c.Stop(flaky); err != nil {
			t.Fatal(err)
		}

		flaky = c.Start(next)
		c.Kill(flaky)
		flaky = c.Start(next)
		c.Advance(10 * time.Second)

		ro, err := c.Admin().Rollout(t.Context(), 0)
		if err != nil || ro.Phase != admin.Gating || !strings.HasPrefix(ro.Opinions[1].Why, "crashes: 1 on") {
			t.Fatalf("after one crash: %+v, %v", ro, err)
		}

		status, _ := c.Admin().Status(t.Context())
		leader := slices.IndexFunc(old, func(n *seguetest.Node) bool { return n.Name().String() == status.Leader })

		if err := c.Stop(old[leader]); err != nil {
			t.Fatal(err)
		}

		c.Kill(flaky)
		c.Start(next)

		ro = c.WaitRollout(ro.Revision)
		if ro.Phase != admin.RolledBack || !strings.HasPrefix(ro.Message, "crashes: 2 on the new release, 0 on the old") {
			t.Fatalf("after two crashes: %+v", ro)
		}

		c.Eventually(func() error {
			for _, n := range c.Nodes()[:2] {
				if ro, _ := n.Admin().Rollout(t.Context(), 0); len(ro.Opinions) != 2 || ro.Opinions[1].Verdict != "fail" {
					return errors.New(n.Name().String() + " does not show the final verdict")
				}
			}

			return nil
		})
	})
}
