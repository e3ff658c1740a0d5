package traffic

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

const (
	buckets = 100
	// Each rollout shifts the buckets by rotation, so that the same clients are not always first. It is coprime with buckets,
	// and must be equal on all nodes.
	rotation = 37
)

// A Split says which release serves which clients of a node. With the zero Split, the node serves all of them.
type Split struct {
	Revision segue.Revision
	Own      string // the node's release, which may be neither From nor To
	From, To string
	Percent  int  // share of the clients that belong to To
	Retries  bool // an asset that gets 404 from one of the two releases is tried on the other

	// Lingers is set while clients wait for the shards to leave a release that is being rolled back or undone. They end up with
	// the share Final, and do not wait for long.
	Lingers bool
	Final   int

	// Barred is set if the node must not serve clients in place of another release, because it is not ready or was rejected.
	Barred bool
	// Holds is set if the node may not serve clients even if no other release runs.
	Holds bool
	// Joining is set if the node does not know the releases yet. Its clients wait.
	Joining bool

	Peers       []Peer // the hosts of the other releases that get requests
	Rank, Nodes int    // the node's position among those of its release, and their number
}

// A Peer is one incarnation of a node.
type Peer struct {
	Node    segue.NodeID
	Inc     segue.Incarnation
	Name    string
	Release string
}

// A Standing is what only a node itself knows of its part in a split.
type Standing struct {
	Node segue.NodeID
	// Enabled is set by --rollout-traffic. The source of a rollout passes clients without it.
	Enabled bool
	// Accepted is set once no check or rollout of its release keeps the node unready.
	Accepted bool
}

// SplitOf returns the split for a node.
func SplitOf(t *ownership.Table, self Standing) Split {
	me, member := t.Members[self.Node]
	if !member {
		return Split{}
	}

	s, ro := sharesOf(t, &me, self)
	if s.From == "" && s.To == "" {
		return Split{}
	}

	s.Holds = s.Barred && !rights.Read(t).Of(&me).Runs

	s.Own = me.Release

	for _, release := range [...]string{s.From, s.To} {
		if release == s.Own || (s.Share(release) == 0 && !s.Retries && !s.Lingers) {
			continue
		}

		for _, id := range placement.Eligible(t, placement.OfRelease(release)) {
			m := t.Members[id]
			redeployed := ro != nil && ro.Phase == ownership.Completed && release == ro.From && uint64(m.Inc) > ro.Since

			if !m.Suspended && !redeployed {
				s.Peers = append(s.Peers, Peer{Node: id, Inc: m.Inc, Name: m.Name, Release: release})
			}
		}
	}

	s.Rank, s.Nodes = rankOf(t, &me)

	return s
}

// HasAllClients reports whether the latest rollout has given all clients to a release.
func HasAllClients(t *ownership.Table, release string) bool {
	if len(t.Rollouts) == 0 {
		return false
	}

	ro := &t.Rollouts[len(t.Rollouts)-1]

	return ro.To == release && ro.From != release && rollout.ClientShare(t, ro) == buckets
}

// rankOf counts the members that are like me, and those of them that joined earlier. It includes draining ones, which still get clients.
func rankOf(t *ownership.Table, me *ownership.Member) (earlier, all int) {
	for _, m := range t.Members {
		if m.Release == me.Release && m.Hosting == me.Hosting && (!m.Fenced || m.Node == me.Node) {
			all++

			if m.Inc < me.Inc {
				earlier++
			}
		}
	}

	return earlier, all
}

// sharesOf returns the releases that serve a member's clients, and the rollout that decides their shares, if any.
func sharesOf(t *ownership.Table, me *ownership.Member, self Standing) (Split, *ownership.Rollout) {
	var (
		ro *ownership.Rollout
		s  Split
	)

	if len(t.Rollouts) > 0 {
		ro = &t.Rollouts[len(t.Rollouts)-1]
		s = Split{Revision: ro.Revision, From: ro.From, To: ro.To, Percent: rollout.ClientShare(t, ro)}
		s.Retries = (s.Percent > 0 || aboutToShare(t, ro)) && ro.Undoes == 0 && !ro.Back()

		if !ro.Back() {
			s.Final = int(notes.OrderOf(t, ro).Stages[ro.Stage].Clients)
		}

		s.Lingers = (ro.Back() || (ro.Undoes != 0 && !ro.Phase.Ended())) && s.Percent != s.Final && notes.OrderOf(t, ro).Order != nil
	}

	record := rights.Read(t)
	directed := ro != nil && applies(record, ro, me)

	switch {
	case directed && me.Release == ro.From && self.Enabled && ro.Undoes != 0 && s.Percent == buckets:
		return Split{From: ro.To, Barred: true}, nil // an undo has rejected this release
	case directed && me.Release == ro.From:
		return s, ro
	case !self.Enabled:
		return Split{}, nil
	case directed:
		s.Barred = !self.Accepted || ro.Back() || ro.Phase == ownership.RolledBack

		return s, ro
	case self.Accepted && record.Of(me).Standing != admin.Rejected:
		return Split{}, nil
	case ro != nil && !ro.Phase.Ended() && ro.From != ro.To:
		s.Barred = true

		return s, ro
	}

	return Split{From: record.Source(me.Release), Barred: true}, nil
}

// aboutToShare reports whether the move that is under way gives clients to a rollout's target. The nodes learn of its end at
// different times, and must have their links by then: the first page of the target may ask any of them for its assets.
func aboutToShare(t *ownership.Table, ro *ownership.Rollout) bool {
	if o := notes.OrderOf(t, ro); o.Order != nil {
		return ro.Phase == ownership.Progressing && o.Stages[ro.Stage].Clients > 0
	}

	moved := *ro
	moved.Ledger.Shards++

	return ro.Phase == ownership.Progressing && rollout.ClientShare(t, &moved) > 0
}

// applies reports whether a rollout directs the traffic of a member. A rollout that has completed or rolled back still
// directs the nodes that joined before it started or began to roll back, for as long as its verdict stands. A node that joined later
// is a new deployment.
func applies(record *rights.Record, ro *ownership.Rollout, m *ownership.Member) bool {
	switch {
	case ro.From == ro.To, m.Release != ro.From && m.Release != ro.To:
		return false
	case !ro.Phase.Ended():
		return true
	case ro.Phase == ownership.Failed, uint64(m.Inc) > ro.Since:
		return false
	}

	return (record.Recorded(ro.To).Standing == admin.Approved) == (ro.Phase == ownership.Completed)
}

// Share returns the percentage of the clients that belong to a release.
func (s *Split) Share(release string) int {
	switch release {
	case s.From:
		return buckets - s.Percent
	case s.To:
		return s.Percent
	}

	return 0
}

// releases returns the release to which a bucket belongs, and the other one.
func (s *Split) releases(bucket int) (its, other string) {
	if (bucket+rotation*int(s.Revision%buckets))%buckets < s.Percent {
		return s.To, s.From
	}

	return s.From, s.To
}

// partner returns which of the other release's nodes gets a client of this one. The nodes of both releases divide the same
// interval, so each passes to its counterpart if there are as many, and the load balancer's distribution and affinity
// survive. Otherwise a node overlaps several, and the client's hash chooses among those.
func (s *Split) partner(client uint64, peers int) int {
	const steps = 1 << 16

	position := uint64(s.Rank)*steps + client/buckets%steps

	return int(position * uint64(peers) / (uint64(max(s.Nodes, 1)) * steps))
}
