package node_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

// launchBuild starts a build, given as PLATFORM/ID. Like a supervisor, it starts it again if it ends for its name, which it reports.
func (c *nodes) launchBuild(name, version, build string) (_ *testcluster.Node, again bool) {
	c.tb.Helper()

	host := c.Host(name)
	host.Platform, host.Build, _ = strings.Cut(build, "/")

	n := c.Launch(plain(name, version))
	c.Advance(5 * time.Second)

	if !n.Returned() {
		return n, false
	}

	if _, rebuilt := errors.AsType[*cluster.RebuiltError](n.Wait()); !rebuilt {
		c.tb.Fatalf("%s ended with %v", name, n.Wait())
	}

	return c.Launch(plain(name, version)), true
}

// startBuilds starts a cluster with a node of each build, and adds 1 to each counter.
func startBuilds(t *testing.T, version string, builds ...string) *nodes {
	t.Helper()

	c := newFaultyNodes(t)
	c.Protect()

	for i, build := range builds {
		n, _ := c.launchBuild(string(rune('a'+i)), version, build)
		c.WaitReady(n)
	}

	c.wantAdded(1)

	return c
}

func (c *nodes) wantRollouts(want int) []admin.Rollout {
	c.tb.Helper()

	list, err := c.Node(0).Admin().Rollouts(c.ctx)
	if err != nil || len(list) != want {
		c.tb.Fatalf("the rollouts are %+v, %v; want %d", list, err, want)
	}

	return list
}

func completed(ro admin.Rollout) bool { return ro.Phase == admin.Completed }

func TestAnotherBuildOfAVersionGetsARollout(t *testing.T) {
	t.Parallel()

	for version, restarts := range map[string]bool{"1.0.0": true, "0.0.0-devel": false, "1.0.0+dirty": false} {
		synctest.Test(t, func(t *testing.T) {
			c := startBuilds(t, version, "amd64/1", "amd64/1")
			old := c.Nodes()

			c.wantRollouts(0)

			first, again := c.launchBuild("c", version, "amd64/2")
			second, _ := c.launchBuild("d", version, "amd64/2")

			c.awaitLatest("the rollout has completed", completed)

			ro := c.wantRollouts(1)[0]
			if again != restarts || ro.From != old[0].Name().Release || ro.To != first.Name().Release || ro.To != second.Name().Release {
				t.Errorf("%s and %s got the rollout %+v; started again: %v", first.Name(), second.Name(), ro, again)
			}

			c.MustStop(old...)
			c.wantAdded(2)
			c.MustStop(first)

			if n, again := c.launchBuild("c", version, "amd64/2"); again || n.Name() != first.Name() {
				t.Errorf("%s restarted as %s; started again: %v", first.Name(), n.Name(), again)
			}

			if n, _ := c.launchBuild("e", version, "amd64/1"); n.Name().Release != ro.From {
				t.Errorf("the first build returned as %s, want release %s", n.Name(), ro.From)
			}
		})
	}
}

func TestBuildsForTwoPlatformsAreOneRelease(t *testing.T) {
	t.Parallel()

	for _, version := range []string{"1.0.0", "0.0.0-devel"} {
		synctest.Test(t, func(t *testing.T) {
			c := startBuilds(t, version, "amd64/1", "arm64/2")
			c.wantRollouts(0)

			arm, _ := c.launchBuild("c", version, "arm64/3")
			amd, _ := c.launchBuild("d", version, "amd64/4")

			c.awaitLatest("the rollout has completed", completed)

			if ro := c.wantRollouts(1)[0]; ro.From != c.Node(1).Name().Release || ro.To != arm.Name().Release || ro.To != amd.Name().Release {
				t.Errorf("%s and %s got the rollout %+v", arm.Name(), amd.Name(), ro)
			}
		})
	}
}

func TestRestartOnAnotherBuildIsBackedUpFirst(t *testing.T) {
	t.Parallel()

	for _, names := range [][]string{{"a"}, {"a", "b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			c := startBuilds(t, "1.0.0", []string{"amd64/1", "amd64/1", "amd64/1"}[:len(names)]...)
			c.MustStop(c.Nodes()...)

			for _, name := range names {
				c.Host(name).Build = "2"
				c.Launch(plain(name, "1.0.0"))
			}

			c.WaitReady(c.Nodes()...)
			c.wantAdded(2)

			all := admin.KeptRestoreRequest{BackupRef: admin.BackupRef{BeforeRollout: c.wantRollouts(1)[0].Revision}, All: true}
			if _, err := c.Node(0).Admin().RestoreKept(c.ctx, all, nil); err != nil {
				t.Fatal(err)
			}

			c.wantAdded(2)
		})
	}
}
