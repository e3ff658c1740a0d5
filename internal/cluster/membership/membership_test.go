package membership_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func id(i int) segue.NodeID { return segue.NodeID{0: 0xd0, 14: byte(i >> 8), 15: byte(i)} }

func nameOf(host, release string) segue.NodeName {
	return segue.NodeName{App: "shop", Release: release, Host: host}
}

// table is a formed cluster that nodes join, by their numbers.
type table struct{ *ownership.Table }

func formed(t *testing.T) table {
	t.Helper()

	c := table{ownership.New()}
	c.do(t, 1, ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})

	return c
}

func (c table) do(t *testing.T, index uint64, cmd ownership.Command) {
	t.Helper()

	r := c.Apply(index, cmd)
	if err := r.Err(); err != nil {
		t.Fatalf("%s: %v", cmd.Type(), err)
	}
}

func (c table) join(t *testing.T, i int, host, release string) {
	t.Helper()
	c.do(t, c.Index+1, ownership.Join{
		Node: id(i), Start: uint64(i), Name: nameOf(host, release).String(), Release: release, MaxLevel: 1, Hosting: true,
	})
}

func (c table) fence(t *testing.T, i int) {
	t.Helper()
	c.do(t, c.Index+1, ownership.Fence{Node: id(i), Inc: c.Members[id(i)].Inc, Reason: "dead"})
}

// The state of one node beside a healthy one. The golden files of the command
// have the rest.
func TestState(t *testing.T) {
	t.Parallel()

	now := time.Unix(1e9, 0)
	runs, over := &membership.Lease{Runs: true}, &membership.Lease{Silent: time.Minute}

	for _, tt := range []struct {
		name     string
		member   bool
		draining bool
		role     membership.Role // "" for none
		lease    *membership.Lease
		gossip   []gossip.Status // of its starts, each 20 s after the one before
		want     string          // "" if it is not listed
	}{
		{"healthy", true, false, membership.RoleVoter, runs, []gossip.Status{gossip.StatusAlive}, "ok"},
		{"started again", true, false, membership.RoleVoter, runs, []gossip.Status{gossip.StatusAlive, gossip.StatusFailed}, "ok"},
		{"started twice", true, false, membership.RoleVoter, over, []gossip.Status{gossip.StatusFailed, gossip.StatusLeft}, "unreachable"},
		{"another start is suspect", true, false, membership.RoleVoter, runs, []gossip.Status{
			gossip.StatusLeft, gossip.StatusLeft, gossip.StatusAlive, gossip.StatusSuspect, // the third is that of the member
		}, "ok"},
		{"drains", true, true, membership.RoleVoter, runs, []gossip.Status{gossip.StatusAlive}, "draining"},
		{"stops", true, true, membership.RoleVoter, runs, []gossip.Status{gossip.StatusLeaving}, "leaving"},
		{"has left", false, false, membership.RoleNonvoter, nil, []gossip.Status{gossip.StatusLeaving}, "leaving"},
		{"joined just now", true, false, membership.RoleNonvoter, &membership.Lease{}, []gossip.Status{gossip.StatusAlive}, "ok"},
		{"failed, no leader", true, false, membership.RoleVoter, nil, []gossip.Status{gossip.StatusFailed}, "failed"},
		{"suspect, no leader", true, false, membership.RoleVoter, nil, []gossip.Status{gossip.StatusSuspect}, "suspect"},
		{"unknown to gossip", true, false, membership.RoleVoter, runs, nil, "gossip_lost"},
		{"unknown to raft", true, false, "", runs, []gossip.Status{gossip.StatusAlive}, "no_log"},
		{"not a member", false, false, "", nil, []gossip.Status{gossip.StatusAlive}, "not_member"},
		{"only in raft", false, false, membership.RoleNonvoter, nil, nil, "not_member"},
		{"only remembered", false, false, "", nil, []gossip.Status{gossip.StatusFailed}, ""},
	} {
		c := formed(t)
		c.join(t, 1, "a", "1.0.0")

		v := &membership.View{
			Now: now, Table: c.Table, Voters: map[segue.NodeID]bool{id(1): true}, Leader: id(1),
			Gossip: []gossip.Member{{Node: id(1), Status: gossip.StatusAlive, Name: nameOf("a", "1.0.0")}},
		}

		if tt.member {
			c.join(t, 2, "b", "1.0.0")
			c.do(t, c.Index+1, ownership.Drain{Node: id(2), Inc: c.Members[id(2)].Inc, On: tt.draining})
		}

		if tt.role != "" {
			v.Voters[id(2)] = tt.role.Votes()
		}

		if tt.lease != nil {
			v.Leases = map[segue.NodeID]membership.Lease{id(2): *tt.lease}
		}

		for i, s := range tt.gossip {
			v.Gossip = append(v.Gossip, gossip.Member{
				Node: id(2), Start: uint64(i), Status: s, Name: nameOf("b", "1.0.0"), Since: now.Add(time.Duration(i-3) * 20 * time.Second),
			})
		}

		got := ""

		for _, m := range membership.List(v) {
			if m.Node == id(2) {
				got = m.State()
			}
		}

		if got != tt.want {
			t.Errorf("%s: state = %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Gossip takes seconds to notice a death that the cluster may confirm immediately. A fenced node counts as
// returned only if it responds.
func TestGivenUpIsNotBack(t *testing.T) {
	t.Parallel()

	now := time.Unix(1e9, 0)

	for _, tt := range []struct {
		name   string
		gossip gossip.Status
		since  time.Duration
		want   string
	}{
		{"died just now", gossip.StatusSuspect, time.Second, "given_up"},
		{"dead for long", gossip.StatusFailed, time.Hour, "given_up"},
		{"is still running", gossip.StatusAlive, time.Second, "returned"},
	} {
		c := formed(t)
		c.join(t, 1, "a", "1.0.0")
		c.fence(t, 1)

		list := membership.List(&membership.View{Now: now, Table: c.Table, Gossip: []gossip.Member{
			{Node: id(1), Status: tt.gossip, Name: nameOf("a", "1.0.0"), Since: now.Add(-tt.since)},
		}})
		if len(list) != 1 || list[0].State() != tt.want {
			t.Errorf("%s: %+v, want one node that is %s", tt.name, list, tt.want)
		}
	}
}

func TestForgotten(t *testing.T) {
	t.Parallel()

	dead := map[segue.NodeID]time.Duration{}
	votes := map[segue.NodeID]bool{}
	c := formed(t)
	check := func(what string, want ...segue.NodeID) {
		t.Helper()

		var got []segue.NodeID
		for _, m := range membership.Forgotten(c.Table, func(n segue.NodeID) bool { return votes[n] }, func(n segue.NodeID) time.Duration { return dead[n] }) {
			got = append(got, m.Node)
		}

		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", what, diff)
		}
	}

	for i, host := range []string{"a", "b", "c", "d"} {
		c.join(t, i+1, host, "1.0.0")
	}

	c.do(t, 20, ownership.Place{Shards: []segue.ShardID{0}, Node: id(4), Inc: c.Members[id(4)].Inc})
	check("all live")

	for i := range 3 {
		c.fence(t, i+2)
	}

	check("they died just now")

	c.join(t, 5, "b", "1.0.0")
	check("its name is taken again", id(2))

	dead[id(3)], dead[id(4)] = membership.DeadRetention, membership.DeadRetention
	check("its time is over; the last owns a shard", id(2), id(3))

	votes[id(3)] = true
	check("raft may need it", id(2))

	delete(votes, id(3))

	dead[id(3)] = membership.GoneRetention - 1
	c.join(t, 6, "e", "1.0.1")
	c.fence(t, 1)
	c.fence(t, 5)
	check("nobody runs its release, for a short time")

	for i := range 6 {
		dead[id(i)] = membership.GoneRetention
	}

	check("nobody runs its release any more", id(1), id(2), id(3), id(5))

	c.do(t, 50, ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}})
	check("a rollout runs")

	for i := range membership.MaxDead - 1 {
		c.join(t, 10+i, "crashes", "1.0.1")
		c.fence(t, 10+i)
	}

	check("a rollout is paused, and its release crashes again and again", id(1), id(2), id(3))
	c.do(t, 51, ownership.RolloutAdvance{Revision: 1, FromPhase: c.Rollouts[0].Phase, Phase: ownership.Completed})
	check("the rollout is over", id(1), id(2), id(3), id(5))
}

// However fast nodes die, their records do not fill the table.
func TestForgottenIsBounded(t *testing.T) {
	t.Parallel()

	c := formed(t)
	c.join(t, 1, "a", "1.0.0")

	for i := range membership.MaxDead + 3 {
		c.join(t, i+2, fmt.Sprintf("n%d", i), "1.0.0")
		c.fence(t, i+2)
	}

	got := membership.Forgotten(c.Table, func(segue.NodeID) bool { return false }, func(segue.NodeID) time.Duration { return 0 })
	if len(got) != 3 || got[0].Node != id(2) || got[2].Node != id(4) {
		t.Errorf("Forgotten() = %v, want the three oldest", got)
	}
}
