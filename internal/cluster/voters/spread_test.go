package voters_test

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

func TestVotersSpreadOverZones(t *testing.T) {
	for _, tt := range []struct {
		name    string
		zones   string // of nodes 1 to 5; nodes past its end have not reported
		leaving byte
		want    []byte
	}{
		{"already spread", "abcab", 0, []byte{1, 2, 3}},
		{"a voter shares the leader's zone", "aabbc", 0, []byte{1, 3, 5}},
		{"all in one zone", "aaabc", 0, []byte{1, 4, 5}},
		{"two zones cannot do better", "aabbb", 0, []byte{1, 2, 3}},
		{"an unknown zone is no better", "aab", 0, []byte{1, 2, 3}},
		{"a replacement fills the vacated zone", "abcac", 3, []byte{1, 2, 5}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := rest(t)
			v.Table.Profiles = map[segue.NodeID]ownership.Profile{}

			for i, zone := range tt.zones {
				v.Table.Profiles[node(byte(i+1))] = ownership.Profile{Zone: string(zone)}
			}

			if tt.leaving != 0 {
				v.Leaving[node(tt.leaving)] = now
			}

			converge(t, v)

			var got []byte

			for _, s := range v.Servers {
				if s.Voter {
					got = append(got, s.ID[0])
				}
			}

			if next := usual.Next(*v); !slices.Equal(got, tt.want) || next.Kind == voters.Promote {
				t.Errorf("voters = %v, then %+v; want %v and no promotion", got, next, tt.want)
			}
		})
	}
}

// layOut returns a cluster at rest with a node on each of some machines, of which the first three vote.
func layOut(t *testing.T, machines string) *voters.View {
	t.Helper()

	v := rest(t)
	v.Table.Profiles = map[segue.NodeID]ownership.Profile{}

	for i, machine := range machines {
		id := node(byte(i + 1))
		v.Table.Profiles[id] = ownership.Profile{Machine: string(machine)}

		if i >= len(v.Servers) {
			join(v, id[0], "1.0.0", true)
			v.Servers, v.Progress[id] = append(v.Servers, voters.Server{ID: id}), good()
		}
	}

	return v
}

// fatalMachine returns a machine whose loss would end the quorum, also after a rescue, or "".
func fatalMachine(v *voters.View) string {
	votes, all := map[string]int{}, 0

	for _, s := range v.Servers {
		if s.Voter {
			votes[v.Table.Profiles[s.ID].Machine]++
			all++
		}
	}

	for machine, n := range votes {
		if 2*n > all || (2*n == all && machine == v.Table.Profiles[v.Leader].Machine) {
			return machine
		}
	}

	return ""
}

// Each of three machines runs an old and a new node. The old ones drain and leave in any order, and the new ones catch up in any order.
func TestNoStepOfADeployLetsOneMachineEndTheQuorum(t *testing.T) {
	rapid.Check(t, func(t2 *rapid.T) {
		v := layOut(t, "abcabc")
		events := rapid.Permutation([]byte{1, 2, 3, 4, 5, 6}).Draw(t2, "events")

		for n := byte(4); n <= 6; n++ {
			join(v, n, "1.0.1", true)
			alter(v, n, func(p *voters.Progress) { p.Stable = time.Time{} })

			if rapid.Bool().Draw(t2, "its mate drains") {
				drain(v, n-3)
			}
		}

		for range 100 {
			a := usual.Next(*v)

			switch i := slices.IndexFunc(v.Servers, func(s voters.Server) bool { return s.ID == a.Node }); {
			case len(events) > 0 && (a.Idle() || rapid.Bool().Draw(t2, "event first")):
				if n := events[0]; n <= 3 {
					v.Leaving[node(n)] = now
				} else {
					v.Progress[node(n)] = good()
				}

				events = events[1:]
			case a.Idle():
				if len(v.Servers) != 3 || slices.ContainsFunc(v.Servers, func(s voters.Server) bool { return !s.Voter }) {
					t2.Fatalf("the configuration ends as %v: %s", v.Servers, a.Reason)
				}

				return
			case a.Kind == voters.Transfer:
				v.Leader = a.Node
			case a.Kind == voters.Remove && !v.Leaving[a.Node].IsZero():
				v.Servers = slices.Delete(v.Servers, i, i+1)
			default:
				v.Servers[i].Voter = a.Kind == voters.Promote
			}

			if machine := fatalMachine(v); machine != "" {
				t2.Fatalf("after %+v, the loss of machine %s ends the quorum of %v under %v", a, machine, v.Servers, v.Leader)
			}
		}

		t2.Fatal("the voters keep changing")
	})
}

func TestVotesSettleOnAnyLayout(t *testing.T) {
	rapid.Check(t, func(t2 *rapid.T) {
		machines := rapid.StringOfN(rapid.RuneFrom([]rune("abcd")), 5, 8, -1).Draw(t2, "machines")
		v := layOut(t, machines)

		for i := range machines {
			join(v, byte(i+1), rapid.SampledFrom([]string{"1.0.0", "1.0.0", "keeper"}).Draw(t2, "release"), rapid.Bool().Draw(t2, "durable"))
		}

		converge(t, v)

		if distinct := slices.Compact(slices.Sorted(slices.Values([]byte(machines)))); len(distinct) >= 3 && fatalMachine(v) != "" {
			t2.Fatalf("machine %s has most of the votes in %v", fatalMachine(v), v.Servers)
		}
	})
}

func TestOnlyTheLessCrowdedHalfIsRescued(t *testing.T) {
	for machines, want := range map[string]voters.Kind{"abcad": voters.Wait, "abbcd": voters.Remove, "abbad": voters.Remove, "aaaaa": voters.Remove} {
		v := layOut(t, machines)
		v.Servers[3].Voter = true

		alter(v, 2, miss(3))
		alter(v, 3, miss(3))

		if a := usual.Next(*v); a.Kind != want {
			t.Errorf("on machines %s, with the second and third voter unreachable: %+v, want %s", machines, a, want)
		}
	}
}

// The sole voter shares machine a with three nodes that have caught up. The node on machine b answers, but never catches up.
func TestLeavingLeaderDoesNotWaitForEverForAnotherMachine(t *testing.T) {
	for want, waited := range map[string]time.Duration{"wait": time.Second, "promote": usual.Patience} {
		v := layOut(t, "aabaa")
		v.Wanted = 1
		v.Servers[1].Voter, v.Servers[2].Voter = false, false
		v.Leaving[node(1)] = now.Add(-waited)

		alter(v, 3, func(p *voters.Progress) { p.Applied, p.Stable = 0, time.Time{} })

		if a := usual.Next(*v); a.Kind.String() != want {
			t.Errorf("%v after the leader has asked to leave: %+v, want %s", waited, a, want)
		}
	}
}

func TestOnlyTheMateOfALeavingVoterMustWritePromptly(t *testing.T) {
	for machines, want := range map[string]bool{"abcbb": true, "abcdd": false, "abccc": false, "aaaaa": false} {
		v := layOut(t, machines)
		v.Leaving[node(2)] = now

		if a := usual.Next(*v); a.Kind != voters.Promote || a.Prompt != want {
			t.Errorf("on machines %s, with the second voter leaving: %+v, want a promotion with Prompt %t", machines, a, want)
		}
	}
}

// The third voter has asked to leave, and the only standby has yet to catch up.
func TestLeavingVoterThatMissesPollsKeepsItsVoteWhileItRuns(t *testing.T) {
	for name, tt := range map[string]struct {
		voter, standby fitness.Verdict
		want           voters.Kind
	}{
		"both run":            {fitness.Slow, fitness.Slow, voters.Wait},
		"the voter is dead":   {fitness.Unreachable, fitness.Slow, voters.Remove},
		"the standby is dead": {fitness.Slow, fitness.Unreachable, voters.Remove},
	} {
		v := rest(t)
		v.Servers = v.Servers[:4]
		forget(v, 5)
		v.Leaving[node(3)] = now.Add(-2 * time.Second)

		alter(v, 3, miss(3))
		alter(v, 4, miss(3))
		v.Verdicts[node(3)], v.Verdicts[node(4)] = tt.voter, tt.standby

		if a := usual.Next(*v); a.Kind != tt.want || (a.Kind == voters.Remove && a.Node != node(3)) {
			t.Errorf("%s: %+v, want %s for the third voter", name, a, tt.want)
		}
	}
}
