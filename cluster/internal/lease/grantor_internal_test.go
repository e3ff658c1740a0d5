package lease

import (
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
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

func TestLeaderDoubtsASilenceWhileOthersMissRenewals(t *testing.T) {
	const length = 5 * time.Second

	for name, tt := range map[string]struct {
		every time.Duration // between the renewals of a second member
		want  time.Duration
	}{
		"the other member is steady":       {RenewEvery, length},
		"the other member misses renewals": {length / 2, 2 * length},
	} {
		g := NewGrantor(length)
		g.Lead(0)

		silent, other := ownership.Member{Node: segue.NodeID{1}, Inc: 7}, ownership.Member{Node: segue.NodeID{2}, Inc: 8}
		table := &ownership.Table{Members: map[segue.NodeID]ownership.Member{silent.Node: silent, other.Node: other}}

		var now time.Duration

		for ; !g.Expired(&silent, int64(now)) || g.Doubts(table, segue.NodeID{3}, &silent, int64(now)); now += RenewEvery {
			if now%tt.every != 0 {
				continue
			}

			if err := g.Grant(&other, int64(now)); err != nil {
				t.Fatal(err)
			}
		}

		if now != tt.want {
			t.Errorf("%s: suspended after %v, want %v", name, now, tt.want)
		}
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
