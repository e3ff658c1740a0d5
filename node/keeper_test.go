package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// quorumOf returns the voters, as a node sees them.
func quorumOf(ctx context.Context, t *testing.T, c *admin.Client) string {
	t.Helper()

	members, err := c.Members(ctx)
	if err != nil {
		t.Fatal(err)
	}

	var votes []string

	for _, m := range members {
		if m.Raft == admin.RaftVoter || m.Raft == admin.RaftLeader {
			votes = append(votes, fmt.Sprintf("%s %d", m.Node, m.Incarnation))
		}
	}

	return strings.Join(votes, ", ")
}

// Three keepers form a cluster, nodes of the service join it, and all of those
// are replaced under calls, at once. No vote moves.
func TestKeepers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		for range 3 {
			c.Launch(node.Config{App: "keeper", Cluster: "test", Expect: 3, DataDir: t.TempDir()})
		}

		c.WaitReady(c.Nodes()...) // before there is a node that hosts

		keepers := c.Nodes()
		host := func(release string) *testcluster.Node {
			return c.Start(node.Config{Release: release, Kinds: []node.Kind{counterKind()}, DrainTimeout: node.DefaultDrainTimeout})
		}
		old := []*testcluster.Node{host("1.0.0"), host("1.0.0"), host("1.0.0")}

		look := keepers[0].Admin()
		before := quorumOf(c.ctx, t, look)
		l := c.startLoad([]*testcluster.Node{host("1.0.1"), host("1.0.1"), host("1.0.1")}, 100)
		c.MustStop(old...)
		l.check()

		if after := quorumOf(c.ctx, t, look); after != before {
			t.Errorf("who votes after the nodes were replaced: %s, want as before: %s", after, before)
		}

		for _, n := range keepers {
			for _, action := range []string{"promote", "transfer"} {
				if n.Log.Has("voter configuration changed", "action="+action) {
					t.Errorf("%s logged a %s of a vote", n.Name(), action)
				}
			}
		}
	})
}

// A cluster grows from one voter to three because joining keepers ask for three. The host then no longer votes.
func TestKeepersJoinLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind()}})
		look := c.Node(0).Admin()

		var want []string

		for range 3 {
			want = append(want, c.Launch(node.Config{App: "keeper", Cluster: "test", Voters: 3}).Name().String())
		}

		c.Await("the keepers vote, and nobody else", func() bool {
			votes := quorumOf(c.ctx, t, look)

			return strings.Count(votes, ", ") == 2 && !lacks(votes, want)
		})

		before, err := look.Raft(c.ctx)
		if err != nil || before.Voters != 3 || before.Wanted != 3 {
			t.Errorf("raft: %+v, %v, want 3 voters", before, err)
		}

		after, err := look.TransferLeader(c.ctx, "")
		if err != nil || after.Leader == before.Leader || after.Leader == "" {
			t.Errorf("the leader after a transfer is %q, %v, before it was %q", after.Leader, err, before.Leader)
		}

		c.goesOn(c.Node(0)) // keepers cannot read the replies
	})
}
