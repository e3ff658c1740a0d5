package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

const (
	// Settled is how long gossip must have known a node before its absence from the table or from the Raft
	// configuration is flagged.
	Settled = 10 * time.Second
	// ManyTroubles is the number of failures within [gossip.TroubleWindow] at which a node
	// counts as flapping.
	ManyTroubles = 3

	firstLease = time.Second // time that a new member may take to get its first lease
)

// A Flag is a condition of a node that needs an operator's attention.
type Flag struct {
	Code Code
	Text string // description and remedy, on one line
}

// A Code names a kind of flag. Codes are part of the wire format and never change.
type Code string

// The codes, the most urgent first.
const (
	DuplicateName Code = "duplicate_name" // another live node already has its name
	Awaited       Code = "awaited"        // has stopped, and its shards wait for its checkpoint
	Returned      Code = "returned"       // fenced, but gossip reaches it
	Silent        Code = "silent"         // gossip reaches it, the leader does not: it may not serve
	Unreachable   Code = "unreachable"    // neither gossip nor the leader reaches it: it may not serve
	Failed        Code = "failed"         // gossip lost it, and there is no leader to ask
	GivenUp       Code = "given_up"       // fenced: can never own a shard again
	GossipLost    Code = "gossip_lost"    // the leader reaches it, gossip does not
	Suspect       Code = "suspect"        // misses this node's gossip probes
	Relayed       Code = "relayed"        // this node reaches it only through others
	Flapping      Code = "flapping"       // fails repeatedly
	NotMember     Code = "not_member"     // gossip reaches it, the table does not know it
	NoLog         Code = "no_log"         // a member that raft does not know
	ThirdRelease  Code = "third_release"  // runs a third release, where a rollout needs only two
)

// flag sets the Flags of every member in list.
func flag(v *View, list []Member) {
	third := thirdReleases(v.Table, list)

	for i := range list {
		m := &list[i]
		add := func(c Code, format string, args ...any) {
			m.Flags = append(m.Flags, Flag{Code: c, Text: fmt.Sprintf(format, args...)})
		}

		if other := sameName(list, i); other != nil {
			add(DuplicateName, "the node at %s has the same name as the node at %s and will exit; restart it with another --name",
				m.Addrs.Gossip, other.Addrs.Gossip)
		}

		flagLiveness(v, m, add)
		restrictions(m, add)
		volatility(v.Table, m, add)

		if slices.Contains(v.Relayed, m.Node) && m.Gossip.Live() && !m.Fenced {
			add(Relayed, "its data port is reachable from this node only through a relay; check the network between them")
		}

		if n := v.Troubles[m.Name]; n >= ManyTroubles && !m.Fenced {
			add(Flapping, "it failed or missed probes %d times in %s; check its load, network and log", n, span(gossip.TroubleWindow))
		}

		if third[m.Release] && m.Gossip.Live() {
			add(ThirdRelease, "it runs %s alongside %s; stop it, or finish one rollout before starting the next", m.Release,
				strings.Join(others(list, third), " and "))
		}
	}
}

// awaitAdvice is like [ownership.AwaitAdvice], and warns of a data directory that may be gone.
func awaitAdvice(t *ownership.Table, m *Member) string {
	advice := ownership.AwaitAdvice(m.Node)
	if notes.Ephemeral.Of(t.Members[m.Node].Inc).Read(t).Found {
		advice += "; that directory is ephemeral and cannot return if its pod was deleted, so only shards without another copy keep waiting"
	}

	return advice
}

// flagLiveness adds the flags that concern a node's membership, reachability and lease, and sets m.GivenUpIn.
func flagLiveness(v *View, m *Member, add func(c Code, format string, args ...any)) {
	live := m.Gossip.Live()
	known := v.Now.Sub(m.Since)

	switch {
	case m.Awaited:
		add(Awaited, "it stopped, and its shards are reserved for it: %s", awaitAdvice(v.Table, m))

		return
	case m.Fenced && live && m.Gossip != gossip.StatusSuspect && (v.Troubles[m.Name] > 0 || known < Settled):
		add(Returned, "it was fenced but is still running; it will exit and can then be restarted")

		return
	case m.Fenced && live:
		add(GivenUp, "it was fenced as dead or unresponsive, but gossip still lists it; if it is running, it will exit")

		return
	case m.Fenced:
		add(GivenUp, "it was fenced as dead or unresponsive; its shards were reassigned")

		return
	case m.Inc == 0 && m.Raft != RoleNone && !live && !v.Table.Formed():
		add(NotMember, "it is in the Raft configuration but has not been seen since this node started; restart it with its data directory")

		return
	case m.Inc == 0 && m.Raft != RoleNone && !live:
		add(NotMember, "it is in the Raft configuration but is not a member; it never joined, or is leaving")

		return
	case m.Inc == 0 && m.Gossip == gossip.StatusLeaving:
		return // the node has left and is shutting down
	case m.Inc == 0 && known >= Settled:
		add(NotMember, "it has not joined after %s; check its status and log", span(known))

		return
	case m.Inc == 0:
		return // the node is still joining
	}

	if m.Lease != nil && !m.Lease.Runs {
		m.GivenUpIn = max(v.FenceAfter-m.Lease.Silent, 0)
	}

	switch silent := m.Lease != nil && !m.Lease.Runs && m.Lease.Silent > firstLease; {
	case silent && live:
		add(Silent, "no contact with the leader for %s, so it cannot serve, but gossip reaches it; "+
			"it is stalled, or its data port is blocked%s", span(m.Lease.Silent), deadline(m))
	case silent:
		add(Unreachable, "no contact with the leader or gossip for %s; it is down or partitioned%s", span(m.Lease.Silent), deadline(m))
	case m.Gossip == gossip.StatusFailed && m.Lease == nil:
		add(Failed, "gossip lost contact %s ago, and there is no leader; this node may be the partitioned one", span(known))
	case m.Gossip == gossip.StatusFailed, m.Gossip == 0 && m.Lease != nil:
		add(GossipLost, "the leader reaches it but gossip does not; check its gossip port (UDP and TCP)")
	case m.Gossip == gossip.StatusSuspect:
		add(Suspect, "it has not responded to this node's gossip probes for %s", span(known))
	}

	if m.Raft == RoleNone && live && known >= Settled {
		add(NoLog, "it is a member but is missing from the Raft configuration, so it receives no updates")
	}
}

// deadline returns a message suffix that says when an unresponsive node will be fenced.
func deadline(m *Member) string {
	if m.GivenUpIn > 0 {
		return "; will be fenced in " + span(m.GivenUpIn)
	}

	return ""
}

// sameName returns another live node with the same name as list[i], or nil. It also returns nil if list[i] is not
// live, or is the unfenced member to which the name belongs.
func sameName(list []Member, i int) *Member {
	m := &list[i]
	if !m.Gossip.Live() || m.Name == (segue.NodeName{}) || (m.Inc != 0 && !m.Fenced) {
		return nil
	}

	for j := range list {
		if j != i && list[j].Gossip.Live() && list[j].Name == m.Name {
			return &list[j]
		}
	}

	return nil
}

// thirdReleases returns the releases of live hosts beyond the two expected ones. The last rollout's releases are
// expected first, and then the releases that own the most shards.
func thirdReleases(t *ownership.Table, list []Member) map[string]bool {
	owned := map[string]int{}

	for i := range list {
		if m := &list[i]; m.Inc != 0 && m.Hosting && m.Gossip.Live() {
			owned[m.Release] += m.Shards
		}
	}

	if len(owned) <= 2 {
		return nil
	}

	expected := map[string]bool{}
	if k := len(t.Rollouts); k > 0 {
		expected = map[string]bool{t.Rollouts[k-1].From: true, t.Rollouts[k-1].To: true}
	}

	var releases []string
	for r := range owned {
		releases = append(releases, r)
	}

	slices.SortFunc(releases, func(a, b string) int {
		return cmp.Or(boolToInt(expected[b])-boolToInt(expected[a]), owned[b]-owned[a], placement.CompareReleases(b, a))
	})

	third := map[string]bool{}
	for _, r := range releases[2:] {
		third[r] = true
	}

	return third
}

// others returns the releases of live hosts that are not in third.
func others(list []Member, third map[string]bool) []string {
	var releases []string

	for i := range list {
		if m := &list[i]; m.Inc != 0 && m.Hosting && m.Gossip.Live() && !third[m.Release] {
			releases = append(releases, m.Release)
		}
	}

	slices.SortFunc(releases, placement.CompareReleases)

	return slices.Compact(releases)
}

func boolToInt(b bool) int {
	if b {
		return 1
	}

	return 0
}

// span formats a duration for display.
func span(d time.Duration) string {
	if d > time.Minute {
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	}

	return d.Round(time.Second).String()
}
