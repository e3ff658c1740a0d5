package lease

import (
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A leader that leads for a year keeps nothing of the nodes that have left.
func TestLeftNodesAreForgotten(t *testing.T) {
	g := NewGrantor(5 * time.Second)
	g.Lead(1)

	stays, leaves := ownership.Member{Node: segue.NodeID{1}, Inc: 7}, ownership.Member{Node: segue.NodeID{2}, Inc: 8}

	for _, m := range []ownership.Member{stays, leaves} {
		if err := errors.Join(g.Grant(&m, 1), g.Certify(m.Node, m.Inc-1)); err != nil {
			t.Fatal(err)
		}

		g.Restarting(&m, 9, 1)
	}

	g.Forget(&ownership.Table{Members: map[segue.NodeID]ownership.Member{stays.Node: stays}})

	if got, want := [...]int{len(g.records), len(g.dead), len(g.restarts)}, [...]int{1, 1, 1}; got != want {
		t.Errorf("the leader keeps %v facts about nodes, want %v", got, want)
	}
}

func TestJoiningNodeIsSuspendedButNotFenced(t *testing.T) {
	const length, patience = 5 * time.Second, 10 * time.Second

	g := NewGrantor(length)
	g.Lead(0)

	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7}

	for now := time.Duration(0); now < time.Minute; now += RenewEvery {
		g.Hear(&m, patience, int64(now))

		m.Suspended = now >= 45*time.Second // slow disks delay the commit

		if got, want := g.RevokeToSuspend(&m, int64(now)), now >= patience-RenewEvery+length; got != want {
			t.Fatalf("suspended after %v: %t, want %t", now, got, want)
		}

		if _, fenced := g.RevokeToFence(&m, 30*time.Second, int64(now)); fenced {
			t.Fatalf("fenced after %v", now)
		}
	}
}
