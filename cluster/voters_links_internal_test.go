package cluster

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

func TestLeavingVoterThatMissesPollsKeepsItsVoteWhileItRuns(t *testing.T) {
	t.Parallel()

	const leaver, standby = 3, 4

	for name, tt := range map[string]struct {
		renewing []byte
		want     bool
	}{
		"both renew":          {[]byte{leaver, standby}, true},
		"the voter is dead":   {[]byte{standby}, false},
		"the standby is dead": {[]byte{leaver}, false},
	} {
		now := time.Now()
		l := &leases{Grantor: lease.NewGrantor(DefaultLease), now: func() int64 { return int64(time.Minute) }}
		l.Lead(l.now())

		view := voters.View{
			Now: now, Wanted: 3, Table: &ownership.Table{Members: map[segue.NodeID]ownership.Member{}},
			Leaving: map[segue.NodeID]time.Time{{leaver}: now.Add(-2 * time.Second)},
		}

		for n := byte(1); n <= standby; n++ {
			view.Table.Members[segue.NodeID{n}] = ownership.Member{Node: segue.NodeID{n}, Inc: segue.Incarnation(n)}
			view.Servers = append(view.Servers, voters.Server{ID: segue.NodeID{n}, Voter: n != standby})
		}

		for _, n := range tt.renewing {
			if err := l.Grant(new(view.Table.Members[segue.NodeID{n}]), l.now()); err != nil {
				t.Fatal(err)
			}
		}

		v := &votersWork{c: &Cluster{leases: l}, config: voters.Config{Patience: replacementWait}}
		if got := v.removesTooEarly(&view, voters.Action{Kind: voters.Remove, Node: segue.NodeID{leaver}}); got != tt.want {
			t.Errorf("%s: the removal is too early: %t, want %t", name, got, tt.want)
		}
	}
}
