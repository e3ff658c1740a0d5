package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func releaseWith(release string, kind node.Kind) node.Config {
	return node.Config{Release: release, Kinds: []node.Kind{kind}}
}

// awaitRejected waits until a node has joined and found its release incompatible.
func (c *nodes) awaitRejected(n *testcluster.Node) {
	c.tb.Helper()

	c.awaitPage(n, "/readyz", http.StatusServiceUnavailable, "segue allow-release")
}

// divergedPurseKind changes the state's type without a new version.
func divergedPurseKind() node.Kind {
	return node.NewKind(schema.MustDefine[picky]("purse", 1),
		node.Query("look", func(*node.Turn, *picky, struct{}) (inside, error) { return inside{}, nil }))
}

func TestIncompatibleReleaseIsNotReady(t *testing.T) {
	t.Parallel()

	for reason, kind := range map[string]node.Kind{"diverged": divergedPurseKind(), "no purse will do": pickyKind()} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				c := newNodes(t)

				good := releaseWith("1.0.0", oldPurseKind())
				first, second := c.Start(good), c.Start(good)
				mustCall[struct{}](t, first, "purse/a", stuff{Owner: "Ann"})

				bad := c.Launch(releaseWith("2.0.0", kind))
				c.awaitHealth(admin.Degraded, bad.Name().String(), reason)
				c.awaitPage(bad, "/metrics", http.StatusOK, "segue_release_incompatible 1")

				if !bad.Log.Has("ERROR", reason) {
					t.Errorf("no error in the log contains %q", reason)
				}

				c.MustStop(first)

				// A probe needs no token, and an error of the kind's functions may quote state.
				shown := strings.Replace(reason, "no purse will do", "(text withheld)", 1)
				c.awaitPage(bad, "/readyz", http.StatusServiceUnavailable, shown, "segue allow-release 2.0.0")

				if m := c.memberOf(bad); m.State != "incompatible" || m.Shards != 0 || lacks(m.Note, []string{reason}) {
					t.Errorf("member = %+v, want it incompatible, with the reason and no shards", m)
				}

				// The only release left is ready, and so is the one that returns for its state.
				c.MustStop(second)
				c.awaitPage(bad, "/readyz", http.StatusOK)
				back := c.Start(good)
				c.Await("purse/a is restored", func() bool {
					got, err := node.Ask[inside](t.Context(), back.Node, "purse/a", "look", nil)

					return err == nil && got == inside{Currency: "USD", Owner: "Ann"}
				})
				c.awaitPage(bad, "/readyz", http.StatusOK)
			})
		})
	}
}

func TestStricterInvariantIsNotReady(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)
		if _, err := node.Call[sum](c.ctx, c.Start(releaseWith("1.0.0", shelfKind(1))).Node, "shelf/a", named{"book"}); err != nil {
			c.tb.Fatal(err)
		}

		c.awaitPage(c.Launch(releaseWith("1.0.1", shelfKind(0))), "/readyz", http.StatusServiceUnavailable, "shelf/a: validate: (text withheld)")
	})
}

func TestAllowRelease(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		operator := c.Start(releaseWith("1.0.0", oldPurseKind())).Admin()
		if _, err := operator.AllowRelease(c.ctx, "2.0.0"); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("AllowRelease of a release without nodes = %v, want %v", err, segue.ErrRefused)
		}

		bad := c.Launch(releaseWith("2.0.0", divergedPurseKind()))
		c.awaitPage(bad, "/readyz", http.StatusServiceUnavailable, "diverged")

		// The override outlives the node that received it.
		if _, err := bad.Admin().AllowRelease(c.ctx, "2.0.0"); err != nil {
			t.Fatal(err)
		}

		c.awaitPage(bad, "/readyz", http.StatusOK)
		c.MustStop(bad)
		c.Start(releaseWith("2.0.0", divergedPurseKind()))
		c.awaitHealth(admin.Degraded, "operator's override")
		c.awaitPage(c.Launch(releaseWith("3.0.0", divergedPurseKind())), "/readyz", http.StatusServiceUnavailable, "diverged")
	})
}

func TestRollbackIsReadyIfMostProcessesConvert(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)
		newer := c.Start(releaseWith("1.0.1", purseKind()))
		for i, currency := range []string{"EUR", "USD", "USD", "USD", "USD"} {
			mustCall[struct{}](t, newer, fmt.Sprint("purse/", i), exchange{currency})
		}

		c.Start(releaseWith("1.0.0", oldPurseKind()))
		c.awaitHealth(admin.Healthy)
	})
}
