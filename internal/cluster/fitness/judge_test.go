package fitness_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	quick = time.Millisecond
	slow  = 1200 * time.Millisecond
)

// A site is a cluster in which the links that leave one machine or zone are slow.
type site struct {
	table *ownership.Table
	nodes []segue.NodeID
	bad   string // a machine such as "1a", or a zone such as "1"

	own fitness.Condition // of a node that examines itself
}

// siteOf takes the machine of each node, such as "1a 1a 2b". A digit in front is the zone.
func siteOf(machines, bad string) *site {
	s := &site{table: &ownership.Table{Members: map[segue.NodeID]ownership.Member{}, Profiles: map[segue.NodeID]ownership.Profile{}}, bad: bad}

	for i, machine := range strings.Fields(machines) {
		id := segue.NodeID{byte(i + 1)}
		s.nodes = append(s.nodes, id)
		s.table.Members[id] = ownership.Member{Node: id, Inc: 1}
		s.table.Profiles[id] = ownership.Profile{Zone: machine[:len(machine)-1], Machine: machine}
	}

	return s
}

func (s *site) isBad(id segue.NodeID) bool {
	return strings.HasPrefix(s.table.Profiles[id].Machine, s.bad)
}

func (s *site) trip(a, b segue.NodeID) time.Duration {
	if s.isBad(a) != s.isBad(b) {
		return slow
	}

	return quick
}

func (s *site) hear(asker, witness, suspect segue.NodeID) fitness.Hearing {
	onward := s.trip(witness, suspect)

	return fitness.Hearing{
		Witness: witness, Trip: s.trip(asker, witness),
		Testimony: &fitness.Testimony{
			Own:  fitness.Condition{Stores: s.table.Members[witness].Hosting},
			Took: min(onward, fitness.SlowTrip), Reached: witness != suspect && onward < fitness.SlowTrip,
		},
	}
}

// examine returns the judge of a node that has examined itself for some seconds.
func (s *site) examine(id segue.NodeID, now time.Time) *fitness.Judge {
	j := fitness.NewJudge(id)

	for range 20 {
		panel, exam := j.Panel(s.table), &fitness.Examination{Own: s.own}

		for i, w := range panel.Witnesses {
			exam.Witnesses = append(exam.Witnesses, s.hear(id, w.Node, panel.Witnesses[(i+1)%len(panel.Witnesses)].Node))
		}

		for _, mate := range panel.Mates {
			exam.Mates = append(exam.Mates, s.hear(id, mate.Node, mate.Node))
		}

		for _, host := range panel.Hosts {
			exam.Hosts = append(exam.Hosts, s.hear(id, host.Node, host.Node))
		}

		j.Examined(s.table, exam, now)
	}

	return j
}

// blames reports whether a node finds another at fault. It hears every member, as if it had not known their locations before.
func (s *site) blames(accuser, suspect segue.NodeID, all bool) bool {
	var hearings []fitness.Hearing

	j := fitness.NewJudge(accuser)
	chosen := j.Witnesses(s.table, suspect, 1)

	for _, w := range s.nodes {
		if w != accuser && w != suspect && (all || slices.ContainsFunc(chosen, func(m ownership.Member) bool { return m.Node == w })) {
			hearings = append(hearings, s.hear(accuser, w, suspect))
		}
	}

	return j.Heard(s.table, suspect, 1, hearings) != nil
}

func TestOnlyTheSlowMachineOrZoneIsBlamed(t *testing.T) {
	t.Parallel()

	for _, c := range []struct {
		machines, bad string
		known         bool // third nodes can tell
	}{
		{"a b c", "a", true},
		{"a a b b c c", "a", true},
		{"a a a b c", "a", true},
		{"a a a b b b c", "c", true},
		{"1a 1a 1b 1c", "1a", true},
		{"1a 1b 2c 2d 3e 3f", "1", true},
		{"1a 1b 1c 1d 2e 3f", "1", true},
		{"1a 1b 2c 2d 3e 3f", "1a", true},
		{"1a 1a 1b 2c 2d", "1a", true},
		{"a b", "a", false},
		{"a a b", "a", false},
		{"a a b b", "a", false},
		{"1a 1b 2c 2d 2e", "1", false},
	} {
		s := siteOf(c.machines, c.bad)

		for _, id := range s.nodes {
			if sick := s.examine(id, time.Now()).Sickness(time.Now()) != ""; sick != (c.known && s.isBad(id)) {
				t.Errorf("%v: node %d finds itself sick: %t", c, id[0], sick)
			}

			for _, other := range s.nodes {
				if s.isBad(id) && !s.isBad(other) && (s.blames(id, other, false) || s.blames(id, other, true)) {
					t.Errorf("%v: node %d blames the healthy node %d", c, id[0], other[0])
				}

				// A witness outside the accuser's zone is needed against another zone.
				if c.known && !s.isBad(id) && s.isBad(other) && !s.blames(id, other, false) && c.machines != "1a 1a 1b 2c 2d" {
					t.Errorf("%v: node %d does not blame the slow node %d", c, id[0], other[0])
				}
			}
		}
	}
}

func TestSuspendedZoneDoesNotMakeAHealthyNodeSick(t *testing.T) {
	t.Parallel()

	s := siteOf("1a 2b 2c 2d 3e", "2")
	s.table.Members[s.nodes[4]] = ownership.Member{Node: s.nodes[4], Inc: 1, Suspended: true}

	if why := s.examine(s.nodes[0], time.Now()).Sickness(time.Now()); why != "" {
		t.Errorf("the node is sick on the word of one zone: %s", why)
	}
}

func TestBadLinksMakeTheWholeMachineSick(t *testing.T) {
	t.Parallel()

	s, now := siteOf("a a b c", "a"), time.Now()
	fault, mate := s.examine(s.nodes[0], now).MachineFault(), fitness.NewJudge(s.nodes[1])

	mate.Told(fault, now)

	if fault == "" || mate.Sickness(now) != fault || mate.MachineFault() != "" {
		t.Errorf("told %q, the mate is sick with %q, and tells %q", fault, mate.Sickness(now), mate.MachineFault())
	}

	if why := mate.Sickness(now.Add(fitness.RecoverFor)); why != "" {
		t.Errorf("the mate stays sick: %s", why)
	}
}

func TestFaultOfOneNodeSparesItsMachine(t *testing.T) {
	t.Parallel()

	healthy := fitness.Testimony{Own: fitness.Condition{Stores: true}, Reached: true}
	near, far := fitness.Hearing{Trip: quick, Testimony: &healthy}, fitness.Hearing{Trip: slow, Testimony: &healthy}

	for name, exam := range map[string]fitness.Examination{
		"its store fails":         {Own: fitness.Condition{StoreFault: "full"}, Witnesses: []fitness.Hearing{near, near}, Mates: []fitness.Hearing{near}},
		"its mate is as far away": {Witnesses: []fitness.Hearing{far, far}, Mates: []fitness.Hearing{far}},
	} {
		j := fitness.NewJudge(segue.NodeID{1})
		for range 10 {
			j.Examined(ownership.New(), &exam, time.Now())
		}

		if j.Sickness(time.Now()) == "" || j.MachineFault() != "" {
			t.Errorf("%s: the node is sick with %q, and its machine with %q", name, j.Sickness(time.Now()), j.MachineFault())
		}
	}
}

func TestPollsAreJudgedByMachine(t *testing.T) {
	t.Parallel()

	const dead, runs = time.Hour, 0

	for _, c := range []struct {
		bad          string
		silent       time.Duration
		missed       int
		even         bool
		leader, peer fitness.Verdict
	}{
		{"b", dead, 2, false, fitness.Healthy, fitness.Healthy},
		{"b", 800 * time.Millisecond, 3, false, fitness.Healthy, fitness.Unresponsive},
		{"b", dead, 3, false, fitness.Healthy, fitness.Unreachable},
		{"b", runs, 3, false, fitness.Healthy, fitness.Slow},
		{"a", runs, 3, false, fitness.Slow, fitness.Slow},
		{"a", runs, 3, true, fitness.Slow, fitness.Slow}, // a quick answer of its mate proves nothing
		{"a", dead, 3, false, fitness.Healthy, fitness.Unreachable},
	} {
		var verdicts map[segue.NodeID]fitness.Verdict

		s, now := siteOf("a a b b c", c.bad), time.Now()
		leader := s.nodes[0]
		j := fitness.NewJudge(leader)

		for round := range c.missed {
			polls := map[segue.NodeID]fitness.Poll{}

			for _, id := range s.nodes[1:] {
				polls[id] = fitness.Poll{}
				if s.trip(leader, id) == slow {
					polls[id] = fitness.Poll{Missed: round + 1, Silent: c.silent}
				}
			}

			now = now.Add(250 * time.Millisecond)
			verdicts = j.Polled(s.table, polls, c.even, now)
		}

		if verdicts[leader] != c.leader || verdicts[s.nodes[2]] != c.peer {
			t.Errorf("%+v: the leader is %d, and its peer %d", c, verdicts[leader], verdicts[s.nodes[2]])
		}
	}
}

func TestLeaderThatDoubtsItsLinksWaitsLonger(t *testing.T) {
	t.Parallel()

	s, now := siteOf("a b c", "a"), time.Now()
	silent := s.table.Members[s.nodes[1]]

	for overdue, want := range map[float64][2]bool{-1: {false, false}, 0: {true, true}, 2: {false, true}, 3: {false, false}} {
		for i, j := range []*fitness.Judge{fitness.NewJudge(s.nodes[0]), s.examine(s.nodes[0], now)} {
			if doubts, ask := j.Doubts(&silent, overdue, now); doubts != want[i] || ask != doubts {
				t.Errorf("%v leases overdue, judge %d: doubts %t, asks %t; want %t", overdue, i, doubts, ask, want[i])
			}
		}
	}
}

// The first two nodes are hosts. The others are keepers, which have no store, and are the most independent witnesses.
func TestBadStoreIsFoundWhereOnlyKeepersAreIndependent(t *testing.T) {
	t.Parallel()

	for _, machines := range []string{"a a b c", "1a 1b 2c 3d", "a a b"} {
		s := siteOf(machines, "none")
		for _, id := range s.nodes[:2] {
			s.table.Members[id] = ownership.Member{Node: id, Inc: 1, Hosting: true}
		}

		s.own = fitness.Condition{Stores: true, StoreFault: "full"}

		if j := s.examine(s.nodes[0], time.Now()); j.Sickness(time.Now()) != "full" || j.MachineFault() != "" {
			t.Errorf("on %s, the node is sick with %q, and its machine with %q", machines, j.Sickness(time.Now()), j.MachineFault())
		}
	}
}

func TestOneBadRouteIsNotManyLossyLinks(t *testing.T) {
	t.Parallel()

	s, now := siteOf("a b b c", "none"), time.Now()
	j := fitness.NewJudge(s.nodes[0])

	for i := range 30 {
		reached := &fitness.Testimony{Reached: true}
		j.Examined(s.table, &fitness.Examination{Witnesses: []fitness.Hearing{
			{Witness: s.nodes[1+i%2], Trip: slow, Testimony: reached}, {Witness: s.nodes[3], Trip: quick, Testimony: reached},
		}}, now)
	}

	if why := j.Sickness(now); why != "" {
		t.Errorf("the node is sick because of its route to one machine: %s", why)
	}
}

func TestSickPeerIsAtFaultWithoutAWitness(t *testing.T) {
	t.Parallel()

	s := siteOf("1a 1b 2c", "2")
	s.table.Profiles[s.nodes[2]] = ownership.Profile{Sick: "its links are lossy"}

	if fitness.NewJudge(s.nodes[0]).Heard(s.table, s.nodes[2], 1, nil) == nil {
		t.Error("a peer that calls itself sick is not at fault")
	}
}
