package node_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

// launchBuild starts a build, given as PLATFORM/ID. Like a supervisor, it starts it again if it ends for its name, which it reports.
func (c *nodes) launchBuild(name, version, build string) (_ *testcluster.Node, again bool) {
	c.tb.Helper()

	return c.launchAs(build, func() node.Config { return plain(name, version) })
}

// launchAs is launchBuild with any configuration.
func (c *nodes) launchAs(build string, config func() node.Config) (_ *testcluster.Node, again bool) {
	c.tb.Helper()

	host := c.Host(config().Name)
	host.Platform, host.Build, _ = strings.Cut(build, "/")

	n := c.Launch(config())
	c.Advance(5 * time.Second)

	if !n.Returned() {
		return n, false
	}

	if _, rebuilt := errors.AsType[*cluster.RebuiltError](n.Wait()); !rebuilt {
		c.tb.Fatalf("%s ended with %v", n.Name(), n.Wait())
	}

	return c.Launch(config()), true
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

			if kept, err := c.Node(0).Admin().Backups(c.ctx); err != nil || len(kept.Backups) != 1 || kept.Backups[0].Releases[0] != "1.0.0" {
				t.Fatalf("the backups are %+v, %v; want one of release 1.0.0", kept, err)
			}

			all := admin.KeptRestoreRequest{BeforeRollout: c.wantRollouts(1)[0].Revision, All: true}
			if _, err := c.Node(0).Admin().RestoreKept(c.ctx, all, nil); err != nil {
				t.Fatal(err)
			}

			c.wantAdded(2)
		})
	}
}

// reject aborts the rollout to the release of a node, and stops that node.
func (c *nodes) reject(n *testcluster.Node) {
	c.tb.Helper()

	var active admin.Rollout

	c.awaitLatest("a rollout is active", func(ro admin.Rollout) bool { active = ro; return !ro.Phase.Ended() })
	c.abort(c.Node(0).Admin(), active)
	c.awaitLatest("the rollout has ended", func(ro admin.Rollout) bool { return ro.Phase.Ended() })
	c.MustStop(n)
}

func TestPlatformsStayPairedAfterARejection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBuilds(t, "0.0.0-devel", "amd64/1", "arm64/1")
		bad, _ := c.launchBuild("c", "0.0.0-devel", "amd64/2")
		c.reject(bad)

		arm, _ := c.launchBuild("d", "0.0.0-devel", "arm64/3")
		amd, _ := c.launchBuild("e", "0.0.0-devel", "amd64/3")

		if fix := arm.Name().Release; fix != amd.Name().Release || fix == bad.Name().Release {
			t.Errorf("%s was rejected, and its fix runs as %s and %s", bad.Name(), arm.Name(), amd.Name())
		}
	})
}

func TestSharedStoreCarriesBuildsIntoANewCluster(t *testing.T) {
	t.Parallel()

	for build, serves := range map[string]bool{"amd64/2": false, "amd64/3": true} {
		synctest.Test(t, func(t *testing.T) {
			c, database := newFaultyNodes(t), memstore.New(memstore.Config{Shared: true})
			c.Protect()

			launch := func(name, version, build string) *testcluster.Node {
				n, _ := c.launchAs(build, func() node.Config {
					cfg := plain(name, version)
					cfg.Store = database.Open()

					return cfg
				})

				return n
			}

			old := launch("a", "1.0.0", "amd64/1")
			c.wantAdded(1)
			c.reject(launch("b", "1.1.0", "amd64/2"))

			fix := launch("c", "1.1.0", "amd64/3")
			c.awaitLatest("the rollout of the fix has completed", completed)
			c.MustStop(old)
			c.Advance(time.Minute)
			c.MustStop(fix)

			n := launch("d", "1.1.0", build)
			if serves {
				c.WaitReady(n)
				c.wantAdded(2)
			} else {
				c.awaitPage(n, "/readyz", http.StatusServiceUnavailable, "rejected")
			}

			c.wantRollouts(0)
		})
	}
}

func TestRebuiltNodeMayReuseItsName(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBuilds(t, "1.0.0", "amd64/1")
		cfg := plain("a", "1.0.0")
		cfg.DataDir = t.TempDir()

		host := c.Host("beside a")
		host.Platform, host.Build = "amd64", "2"

		err := c.LaunchWith(cfg, testcluster.NodeOptions{Host: host}).Wait()
		if _, rebuilt := errors.AsType[*cluster.RebuiltError](err); !rebuilt {
			t.Errorf("the node ended with %v, want the name of another release", err)
		}
	})
}

func TestOperatorStartsTheRolloutOfARebuiltVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBuilds(t, "0.9.0", "amd64/1")
		first := c.Node(0)

		c.launchBuild("b", "1.0.0", "amd64/2")
		c.awaitLatest("the rollout has completed", completed)
		c.MustStop(first)

		request := admin.StartRequest{To: "1.0.0"}
		if ro, err := c.Node(0).Admin().StartRollout(c.ctx, request); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("before the new build has joined, StartRollout() = %+v, %v; want a refusal", ro, err)
		}

		next, _ := c.launchAs("amd64/3", func() node.Config {
			cfg := plain("c", "1.0.0")
			cfg.NoAutoRollout = true

			return cfg
		})
		c.WaitReady(next)

		if ro, err := c.Node(0).Admin().StartRollout(c.ctx, request); err != nil || ro.To != next.Name().Release {
			t.Errorf("StartRollout() = %+v, %v; want a rollout to %s", ro, err, next.Name())
		}
	})
}
