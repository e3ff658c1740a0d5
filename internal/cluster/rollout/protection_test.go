package rollout_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

// A site is a [sim] of mirrored shards on machines. Its owners move shards as real ones do: the target replaces the mirror, and
// then swaps roles with the owner.
type site struct {
	*sim

	machines []ownership.Profile
	rounds   int
}

func newSite(t tb, shards uint32, machines, zones int) *site {
	s := &site{sim: newSim(t, shards)}
	s.table.Profiles = map[segue.NodeID]ownership.Profile{}

	for i := range machines {
		p := ownership.Profile{Machine: fmt.Sprint("m", i), ReplacesMirrors: true}
		if zones > 0 {
			p.Zone = fmt.Sprint("z", i%zones)
		}

		s.machines = append(s.machines, p)
	}

	return s
}

// add starts one node on each of the given machines.
func (s *site) add(release string, machines ...int) (last segue.NodeID) {
	for _, machine := range machines {
		last = s.join(release, true)
		s.table.Profiles[last] = s.machines[machine]
	}

	return last
}

func (s *site) stop(id segue.NodeID) {
	s.must(ownership.Drain{Node: id, Inc: s.table.Members[id].Inc, On: true})
}

func (s *site) press(id segue.NodeID, low bool) {
	p := s.table.Profiles[id]

	p.LowMemory, p.MemoryPercent = low, 0
	if low {
		p.MemoryPercent = 80
	}

	s.table.Profiles[id] = p
}

// decide returns the leader's next commands, in the leader's order.
func (s *site) decide() []ownership.Command {
	t := s.table
	s.rounds++

	for _, duty := range []func() []ownership.Command{
		func() []ownership.Command { return placement.Redirect(t) },
		func() []ownership.Command { return rollout.Step(t, s.now) },
		func() (cmds []ownership.Command) {
			for _, id := range s.members() {
				cmds = append(cmds, placement.Drain(t, id)...)
			}

			return cmds
		},
		func() []ownership.Command {
			return placement.Mirrors(t, func(segue.ShardID) (bool, bool) { return true, true })
		},
		func() []ownership.Command { return placement.Shed(t, placement.Any, s.rounds) },
		func() []ownership.Command { return placement.Balance(t, placement.Any) },
	} {
		if cmds := duty(); len(cmds) > 0 {
			return cmds
		}
	}

	return nil
}

// lead applies the leader's commands until it has none.
func (s *site) lead() {
	for range 100 {
		cmds := s.decide()
		if len(cmds) == 0 {
			return
		}

		for _, cmd := range cmds {
			s.must(cmd)
		}
	}

	s.t.Fatalf("the leader does not come to rest: %+v", s.decide())
}

// session runs a session of a shard to its commit.
func (s *site) session(id segue.ShardID, to segue.NodeID, pair bool) {
	row := s.table.At(id)
	s.sid++
	s.must(ownership.Open{
		Session: s.sid, From: row.Owner, FromInc: row.OwnerInc, To: to, ToInc: s.table.Members[to].Inc, Pair: pair, Bake: !pair,
		Shards: []ownership.ShardEpoch{{Shard: id, Epoch: row.Epoch}},
	})
	s.must(ownership.Commit{Session: s.sid, Shards: []ownership.Tally{{Shard: id, Processes: 1}}})
}

// work takes the owner's next step for a shard.
func (s *site) work(id segue.ShardID) {
	row := s.table.At(id)

	to := row.Assigned
	if to.IsZero() {
		to = row.AssignedMirror
	}

	switch m, member := s.table.Members[to]; {
	case !member || m.Draining || m.Fenced || to == row.Owner:
	case to == row.Assigned && (row.Mirror.Session == 0 || row.Mirror.Node == to):
		s.session(id, to, false)
	case row.Mirror.Session == 0:
		s.session(id, to, true)
	case row.Mirror.Node != to:
		s.checkReplacement(id, to)
		s.must(ownership.AssignMirror{Moves: []ownership.Move{{Shard: id, To: to}}})
		s.must(ownership.OutOfSync{Session: row.Mirror.Session, Shards: []segue.ShardID{id}})
		s.session(id, to, true)
	}
}

// checkReplacement fails if a new mirror is closer to the owner than the present one, unless the change is forced and no
// farther node has room.
func (s *site) checkReplacement(id segue.ShardID, to segue.NodeID) {
	t, row := s.table, s.table.At(id)

	overlap := t.Overlap(row.Owner, to)
	if overlap <= t.Overlap(row.Owner, row.Mirror.Node) {
		return
	}

	moves := to == row.Assigned
	if (moves && row.Cause == ownership.CauseNone) || (!moves && !t.Members[row.Mirror.Node].Draining) {
		s.t.Fatalf("shard %d needlessly gets a closer mirror, %s: %+v", id, to, *row)
	}

	for _, other := range placement.Eligible(t, placement.Any) {
		release := t.Members[other].Release
		suits := !moves || release == t.Members[to].Release || release == t.Members[row.Owner].Release

		if suits && !t.Profiles[other].LowMemory && t.Overlap(row.Owner, other) < overlap {
			s.t.Fatalf("shard %d gets the mirror %s, although %s is farther and has room: %+v", id, to, other, *row)
		}
	}
}

// round lets the leader and then every nth owner act, and removes the nodes that have drained.
func (s *site) round(nth int) {
	s.lead()

	for i := 0; i < len(s.table.Shards); i += nth {
		s.work(segue.ShardID(i))
		s.work(segue.ShardID(i)) // a new owner may be faster than the leader
	}

	for _, id := range s.members() {
		holds := func(row ownership.Shard) bool { return row.Owner == id || row.Mirror.Node == id }
		if m := s.table.Members[id]; m.Draining && !slices.ContainsFunc(s.table.Shards, holds) {
			s.must(ownership.Leave{Node: id, Inc: m.Inc})
		}
	}
}

// rest runs rounds until nothing changes, and checks that all work is done.
func (s *site) rest() {
	for rounds, before := 0, uint64(0); s.index != before; rounds++ {
		if rounds == 200 {
			s.t.Fatalf("shards keep moving: %+v", s.table.Shards)
		}

		before = s.index
		s.later()
		s.round(1)
	}

	if ro, active := s.table.Active(); active {
		s.t.Fatalf("rollout %+v does not end", ro)
	}

	for id, row := range s.table.All() {
		if s.table.Members[row.Owner].Draining || s.table.Members[row.Mirror.Node].Draining || !row.Assigned.IsZero() {
			s.t.Fatalf("shard %d is stuck: %+v", id, *row)
		}

		for _, peer := range s.hosts(s.table.Members[row.Owner].Release) {
			if peer != row.Owner && (row.Mirror.Session == 0 || s.table.Overlap(row.Owner, peer) < s.table.Overlap(row.Owner, row.Mirror.Node)) {
				s.t.Fatalf("%s would be a better mirror for shard %d: %+v", peer, id, *row)
			}
		}
	}
}

func (s *site) rollOut(to string, bake int64) {
	s.request(rollout.Request{ID: segue.NewNodeID().String(), To: to, Bake: bake})
}

func TestNoPlannedMoveWeakensProtection(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		machines := rapid.IntRange(1, 4).Draw(t, "machines")
		s := newSite(t, 24, machines, rapid.IntRange(0, 3).Draw(t, "zones"))

		for machine := range rapid.IntRange(1, machines).Draw(t, "first machines") {
			s.add(old, slices.Repeat([]int{machine}, rapid.IntRange(1, 3).Draw(t, "nodes"))...)
		}

		s.place()
		s.rest()

		for range rapid.IntRange(1, 25).Draw(t, "events") {
			hosts := placement.Eligible(s.table, placement.Any)
			host := rapid.SampledFrom(hosts).Draw(t, "host")
			release := rapid.SampledFrom([]string{old, next}).Draw(t, "release")

			switch rapid.SampledFrom([]string{"join", "join", "stop", "stop", "roll out", "abort", "press", "relieve", "wait"}).Draw(t, "event") {
			case "join":
				s.add(release, rapid.IntRange(0, machines-1).Draw(t, "machine"))
			case "stop":
				if len(hosts) > 1 {
					s.stop(host)
				}
			case "roll out":
				s.rollOut(release, rapid.SampledFrom([]int64{0, 50}).Draw(t, "bake"))
			case "abort":
				s.abort(s.now)
			case "press":
				s.press(host, true)
			case "relieve":
				s.press(host, false)
			case "wait":
				s.later()
			}

			for range rapid.IntRange(0, 4).Draw(t, "rounds") {
				s.round(rapid.IntRange(1, 3).Draw(t, "nth"))
			}
		}

		for _, id := range s.members() {
			s.press(id, false)
		}

		s.rest()
	})
}

// grown returns a site at rest with one node on each of its machines.
func grown(t *testing.T, machines int) *site {
	t.Helper()

	s := newSite(t, 60, machines, 0)
	for machine := range machines {
		s.add(old, machine)
	}

	s.place()
	s.rest()

	return s
}

func TestProtectedBalanceIsEven(t *testing.T) {
	for _, tt := range []struct {
		machines int
		added    []int
	}{{1, []int{0, 0}}, {2, []int{0}}, {2, []int{0, 1}}, {3, []int{0}}, {3, []int{0, 1, 2}}} {
		s := grown(t, tt.machines)
		s.add(old, tt.added...)
		s.rest()

		if s.spread(old) > 2 {
			t.Errorf("%d machines with further nodes on %v have the loads %v", tt.machines, tt.added, placement.LoadOf(s.table))
		}
	}
}

// The new release has one node, beside an old one. That node's shards take two steps, of which the ledger counts one.
func TestRolloutStopsOver(t *testing.T) {
	s := grown(t, 3)
	added := s.add(next, 0)
	s.rollOut(next, 50)
	s.rest()

	if ro := s.last(); ro.Phase != ownership.Completed || ro.Ledger.Shards != 60 || placement.LoadOf(s.table)[added] != 60 {
		t.Errorf("rollout %+v ends with the loads %v", ro, placement.LoadOf(s.table))
	}
}

// Only the neighbour of a node that is low on memory has room for more copies.
func TestShedStopsOver(t *testing.T) {
	s := grown(t, 2)
	low := s.members()[0]
	s.add(old, 0)
	s.press(low, true)
	s.rest()

	if i := slices.IndexFunc(s.table.Shards, func(row ownership.Shard) bool { return row.Owner == low || row.Mirror.Node == low }); i >= 0 {
		t.Errorf("the node keeps a copy of shard %d: %+v", i, s.table.Shards[i])
	}
}

// An owner stops while its mirrors move to a neighbour of the mirror. A swap would leave that neighbour assigned.
func TestDrainWithdrawsReplacement(t *testing.T) {
	s := grown(t, 2)
	owner, low := s.members()[0], s.members()[1]
	s.add(old, 1)
	s.press(low, true)
	s.lead()
	s.press(low, false)
	s.stop(owner)
	s.add(old, 0)
	s.rest()
}

// A new node stops during the bake, and its only peer is on the same machine.
func TestDrainStopsOverOnSourceRelease(t *testing.T) {
	s := grown(t, 2)
	first := s.add(next, 0)
	s.rollOut(next, 50)

	for range 30 {
		s.round(1)
	}

	second := s.add(next, 0)
	s.stop(first)
	s.lead()

	for id, row := range s.table.All() {
		if row.Owner != first || row.Assigned != row.Mirror.Node {
			t.Fatalf("shard %d does not go to its mirror: %+v", id, *row)
		}
	}

	s.rest()

	if load := placement.LoadOf(s.table); load[second] != 60 {
		t.Errorf("the rollout ends with the loads %v", load)
	}
}
