package voters_test

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

func TestVotesAvoidProvisionalReleases(t *testing.T) {
	aToB := func(phase ownership.Phase) ownership.Rollout {
		return ownership.Rollout{From: "a", To: "b", Phase: phase}
	}
	undo := ownership.Rollout{From: "b", To: "a", Phase: ownership.Completed, Undoes: 1}

	for _, tt := range []struct {
		name     string
		rollout  ownership.Rollout
		releases string // of nodes 1 to 5; node 1 leads, and node 5 owns the shards
		voters   int    // the first nodes vote
		want     string // the releases of the voters, sorted
	}{
		{"on trial", aToB(ownership.Baking), "abbaa", 3, "aaa"},
		{"rolled back", aToB(ownership.RolledBack), "bbaaa", 3, "aaa"},
		{"undone", undo, "bbbaa", 3, "aab"},
		{"undone sole voter", undo, "bbbaa", 1, "aab"},
		{"the voters do not shrink", aToB(ownership.Baking), "abbbb", 3, "abb"},
		{"no growth into a majority on trial", aToB(ownership.Baking), "abbbb", 1, "a"},
		{"growth with a minority on trial", aToB(ownership.Baking), "abbba", 1, "aab"},
		{"the trial is over", aToB(ownership.Completed), "abbab", 3, "abb"},
		{"rolled back, but put into service", aToB(ownership.RolledBack), "bbbab", 3, "bbb"},
		{"an unknown release takes no vote", aToB(ownership.RolledBack), "bbbca", 3, "abb"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := rest(t)

			for i, release := range tt.releases {
				join(v, byte(i+1), string(release), true)
				v.Servers[i].Voter = i < tt.voters
			}

			tt.rollout.Revision, tt.rollout.Since = 1, v.Table.Index
			v.Table.Rollouts = []ownership.Rollout{tt.rollout}

			for i := range v.Table.Shards {
				v.Table.Shards[i].Owner, v.Table.Shards[i].OwnerInc = node(5), v.Table.Members[node(5)].Inc
			}

			converge(t, v)

			var got []byte

			for i, s := range v.Servers {
				if s.Voter {
					got = append(got, tt.releases[i])
				}
			}

			slices.Sort(got)

			if string(got) != tt.want {
				t.Errorf("voters = %s, want %s", got, tt.want)
			}
		})
	}
}

// converge carries out actions until none is left. A removed voter continues as a nonvoter.
func converge(t *testing.T, v *voters.View) {
	t.Helper()

	for range 30 {
		switch a := usual.Next(*v); {
		case a.Idle():
			return
		case a.Kind == voters.Transfer:
			v.Leader = a.Node
		case a.Kind == voters.Remove && !v.Leaving[a.Node].IsZero() && !v.Servers[a.Node[0]-1].Voter:
			return
		default:
			v.Servers[a.Node[0]-1].Voter = a.Kind == voters.Promote
		}
	}

	t.Fatal("the voters keep changing")
}

func TestSecondVoterIsTheSteadiestNode(t *testing.T) {
	t.Parallel()

	v := rest(t)
	for i := range v.Servers {
		v.Servers[i].Voter = i == 0
	}

	alter(v, 4, func(p *voters.Progress) { p.Stable = p.Stable.Add(-time.Minute) })

	if a := usual.Next(*v); a.Kind != voters.Promote || a.Node != node(4) {
		t.Errorf("action = %+v, want the promotion of node 4", a)
	}
}
