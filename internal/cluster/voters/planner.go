package voters

import (
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// fate classifies a node by whether it will remain in the cluster.
type fate uint8

const (
	stays  fate = iota + 1
	leaves      // asked to leave, and still runs
	absent      // is fenced or lost, but may come back with its log, or is still joining
	gone        // is fenced and has no log on disk, has left, or became unreachable after it asked to leave
)

// nodeState is the state of one node as a current or potential voter.
type nodeState struct {
	id     segue.NodeID
	voter  bool
	member ownership.Member // the zero Member if the table does not know it
	fate   fate

	live   bool // follows the leader, has applied the configuration, and is not fenced
	silent bool // does not answer polls, or is not receiving the log
	ready  bool // may be promoted
	unsure bool // has not applied the configuration yet, but Config.Confirm has not elapsed
	near   bool // has caught up enough to take over leadership

	provisional bool // the quorum should not depend on its release; see [fallback]

	verdict fitness.Verdict

	exposure exposure
	crowding ownership.Overlap // sum of its failure-domain overlaps with the other remaining voters
}

// planner holds the nodes of a [View], classified by role and sorted with the best voter first.
type planner struct {
	cfg      Config
	view     *View
	heading  string
	record   *rights.Record
	fallback string
	wanted   int

	leader   nodeState
	voters   []nodeState // the leader included
	others   []nodeState // nonvoters
	newcomer []nodeState // members that are not in the configuration
}

func (c Config) planner(v *View) *planner {
	k := &planner{cfg: c, view: v, heading: placement.Heading(v.Table), record: rights.Read(v.Table), wanted: odd(v.Wanted)}
	k.fallback = fallback(v.Table, k.record)
	known := map[segue.NodeID]bool{}

	for _, s := range v.Servers {
		known[s.ID] = true

		if s.Voter {
			k.voters = append(k.voters, k.nodeState(s))
		} else {
			k.others = append(k.others, k.nodeState(s))
		}
	}

	for id, m := range v.Table.Members {
		if _, leaving := v.Leaving[id]; !known[id] && !m.Fenced && !leaving {
			k.newcomer = append(k.newcomer, k.nodeState(Server{ID: id}))
		}
	}

	for _, nodeStates := range [][]nodeState{k.voters, k.others, k.newcomer} {
		k.measure(nodeStates, k.voters)
		slices.SortFunc(nodeStates, k.compare)
	}

	if i := slices.IndexFunc(k.voters, func(x nodeState) bool { return x.id == v.Leader }); i >= 0 {
		k.leader = k.voters[i]
	}

	return k
}

func (k *planner) nodeState(s Server) nodeState {
	v := k.view
	cfg := k.cfg
	p := k.view.Progress[s.ID]
	x := nodeState{id: s.ID, voter: s.Voter, member: v.Table.Members[s.ID], verdict: v.Verdicts[s.ID]}
	x.provisional = k.isProvisional(&x.member)
	x.member.Draining = x.member.Draining || !v.Leaving[s.ID].IsZero()

	if s.ID == v.Leader {
		x.fate = k.fate(x)
		x.live, x.near = !x.member.Fenced, true

		return x
	}

	behind := p.Applied < v.ConfigIndex
	late := behind && v.Now.Sub(v.Changed) > cfg.Confirm
	follows := cfg.follows(p) && p.Missed == 0 && v.Now.Sub(p.Heard) < cfg.MaxContact

	x.silent = x.verdict >= fitness.Unresponsive || p.Contact >= cfg.MaxContact || (late && s.Voter)
	x.fate = k.fate(x)
	x.live = follows && !behind && !x.member.Fenced
	x.unsure = behind && !late && !x.silent
	x.near = x.live && p.Term == v.Term
	x.ready = follows && p.Term == v.Term && !p.Stable.IsZero() && v.Now.Sub(p.Stable) >= cfg.MinStable

	return x
}

func (k *planner) fate(x nodeState) fate {
	v, p := k.view, k.view.Progress[x.id]
	asked, leaving := v.Leaving[x.id]
	_, known := v.Table.Members[x.id]
	since := slices.MaxFunc([]time.Time{p.Heard, v.Changed, asked}, time.Time.Compare)

	switch {
	case leaving && (x.verdict >= fitness.Unreachable || x.member.Fenced):
		return gone
	case leaving:
		return leaves
	case x.member.Fenced && x.member.Durable:
		return absent
	case x.member.Fenced:
		return gone
	case known && x.verdict == fitness.Lost, !known && !x.voter && v.Joining[x.id]:
		return absent
	case known:
		return stays
	case !x.voter: // only members are added as nonvoters, so this node has left
		return gone
	case x.silent && v.Now.Sub(since) > forgetAfter:
		return gone
	}

	return stays // a voter of the initial Raft configuration whose Join is not in the table yet
}

// compare puts the better voter first: by fitness, then by failure domain.
func (k *planner) compare(a, b nodeState) int {
	return cmp.Or(k.compareFitness(a, b), cmp.Compare(a.crowding, b.crowding), slices.Compare(a.id[:], b.id[:]))
}

// compareFitness sorts the better voter first. In order of priority, it prefers a node that is not draining, exposes the quorum
// less, is not provisional, runs the release that will stay, is a keeper, and has its log on disk.
func (k *planner) compareFitness(a, b nodeState) int {
	return cmp.Or(
		first(!a.member.Draining, !b.member.Draining),
		cmp.Compare(a.exposure, b.exposure),
		first(!a.provisional, !b.provisional),
		first(k.onLastingRelease(a), k.onLastingRelease(b)),
		first(!a.member.Hosting, !b.member.Hosting),
		first(a.member.Durable, b.member.Durable),
	)
}

// onLastingRelease reports whether a node runs the release that will stay, the one that receives shards according
// to [placement.Heading], or is a keeper, which rollouts do not replace.
func (k *planner) onLastingRelease(x nodeState) bool {
	return x.member.Release == k.heading || (!x.member.Node.IsZero() && !x.member.Hosting)
}

// keeps reports whether x is a keeper that is neither draining nor fenced.
func (x *nodeState) keeps() bool {
	return !x.member.Node.IsZero() && !x.member.Hosting && !x.member.Draining && !x.member.Fenced
}

func first(a, b bool) int {
	switch {
	case a && !b:
		return -1
	case b && !a:
		return +1
	}

	return 0
}

func (x *nodeState) name() string {
	if x.member.Name != "" {
		return x.member.Name
	}

	return x.id.String()
}
