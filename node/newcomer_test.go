package node_test

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A node that does not belong to a cluster cannot join. Both sides report the reason, and the cluster keeps
// running.
func TestNewcomersThatDoNotBelong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Name: "twin", Kinds: []node.Kind{counterKind()}})
		seed := c.Node(0)

		for _, tt := range []struct {
			name string
			cfg  node.Config
			told []string // to the newcomer
			log  []string // of the member
		}{
			{
				"another cookie",
				node.Config{CookieFile: testcluster.NewCookieFile(t)},
				[]string{"seed " + seed.Addr(), "cookie mismatch: the peer's cookie derives key", "use the same cookie on both nodes"},
				[]string{"level=WARN", "cookie mismatch", "own_key="},
			},
			{
				"another cluster",
				node.Config{Cluster: "elsewhere"},
				[]string{"seed " + seed.Addr(), "the peer belongs to another cluster", "the peer belongs to cluster", "test", "this node to", "elsewhere"},
				[]string{"level=WARN", "rejected gossip from a node with a different cluster name", "segue/elsewhere"},
			},
		} {
			n := c.Launch(tt.cfg)

			c.awaitPage(n, "/readyz", http.StatusServiceUnavailable, tt.told...)
			c.Await(tt.name+": the newcomer logs why it waits", func() bool {
				return n.Log.Has(append(tt.told, "level=WARN", "not joined yet")...)
			})
			c.Await(tt.name+": the member logs who knocked", func() bool { return seed.Log.Has(tt.log...) })

			members, err := seed.Admin().Members(c.ctx)
			if err != nil || len(members) != 1 {
				t.Errorf("%s: members = %+v, %v, want one", tt.name, members, err)
			}

			c.MustStop(n)

			c.goesOn()
		}

		secondOfAName(t, c)
	})
}

// secondOfAName starts another node with the name of the first: it ends by
// itself and names the first.
func secondOfAName(t *testing.T, c *nodes) {
	t.Helper()

	n := c.LaunchWith(node.Config{Name: "twin", Kinds: []node.Kind{counterKind()}}, testcluster.NodeOptions{Host: c.Host("another")})

	err := c.WaitExit(n)
	fails(t, err, segue.ErrDuplicateName, c.Node(0).Addr(), "test_1.0.0@twin", "give this node another name")

	c.goesOn()
}

// Invalid settings are refused before any port is bound, all at once and with their remedies.
func TestWrongSettings(t *testing.T) {
	t.Parallel()

	weak := filepath.Join(t.TempDir(), "weak")
	if err := os.WriteFile(weak, []byte("hunter2hunter2\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	_, err := node.New(local(node.Config{CookieFile: weak}))
	says(t, err, weak, "segue cookie gen")

	if err == nil || errors.Is(err, identity.ErrCookieMismatch) {
		t.Errorf("New with a weak cookie: %v", err)
	}

	_, err = node.New(local(node.Config{
		CookieFile: weak, HandoffTimeout: node.DefaultDrainTimeout, FenceAfter: 1, CallTimeout: -1, Expect: 2,
	}))
	says(t, err, "handoff-timeout 5m0s is not shorter than drain-timeout 5m0s", "raise drain-timeout or lower",
		"fence-after 1ns is shorter than the lease of 5s: raise it", "call-timeout -1ns is not positive", "expect 2")
}

type named struct{ Name string }

type renamed struct{ Title string }

// refusesUnfitRelease: a release whose states cannot be made from those of the present
// one is refused before anything moves. The refusal names the kinds, the
// versions and what to add.
func refusesUnfitRelease(t *testing.T, c *nodes) {
	t.Helper()

	unfit := c.Launch(node.Config{Release: "1.1.0", Kinds: []node.Kind{
		counterWith(schema.MustDefine[counter]("counter", 2)), node.NewKind(schema.MustDefine[renamed]("note", 1)),
	}})
	c.awaitRejected(unfit)

	operator := c.Node(0).Admin()

	_, err := operator.StartRollout(c.ctx, admin.StartRequest{To: "1.1.0"})
	fails(t, err, segue.ErrRefused, "from 1.0.0 to 1.1.0: counter: too-old: one release supports versions 2 to 2, the other only up to 1",
		`schema.Lens(1, "what changes", ...)`,
		"from 1.0.0 to 1.1.0: note: diverged: the type changed but is still version 1: raise the newer release to version 2")

	p, err := operator.Plan(c.ctx, admin.PlanRequest{To: "1.1.0"})
	if err != nil || p.Ready || p.Sample != nil || lacks(strings.Join(p.Refusals, "\n"), []string{"counter: too-old", "note: diverged"}) {
		t.Errorf("Plan = %+v, %v, want the reasons of the refusal", p, err)
	}

	_, err = operator.StartRollout(c.ctx, admin.StartRequest{To: "1.0.2"})
	if !errors.Is(err, segue.ErrNotFound) {
		t.Errorf("StartRollout of a release without nodes = %v, want %v", err, segue.ErrNotFound)
	}

	says(t, err, `no node of release "1.0.2"`, "1.0.0", "1.1.0", "start one and retry")

	if all, err := operator.Rollouts(c.ctx); err != nil || len(all) != 0 {
		t.Errorf("rollouts = %+v, %v, want none", all, err)
	}

	c.goesOn()

	c.MustStop(unfit)
}

// A rollout can be planned as soon as the wait for the release's nodes has returned.
func TestPlanRightAfterAJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind()}})
		operator := c.Node(0).Admin()
		c.block(transport.Raft) // the newcomer is the last to learn that it is a member
		c.Launch(node.Config{Release: "1.0.1", Kinds: []node.Kind{counterKind()}})

		c.Await("the newcomer is a member", func() bool {
			members, err := operator.Members(c.ctx)

			return err == nil && slices.ContainsFunc(members, func(m admin.Member) bool { return m.Release == "1.0.1" && m.Incarnation != 0 })
		})
		time.AfterFunc(40*latency, func() { c.Network().CutWhere(nil) })

		if p, err := operator.Plan(c.ctx, admin.PlanRequest{To: "1.0.1"}); err != nil || !p.Ready {
			t.Errorf("Plan = %+v, %v, want one that is ready", p, err)
		}
	})
}
