package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Severity distinguishes current problems from risks.
type Severity string

// The severities, worst first.
const (
	wrong Severity = "wrong" // a current problem
	risky Severity = "risky" // becomes a problem after a further event, such as a crash
)

// Finding is a problem or risk, with its remedy.
type Finding struct {
	Grade Severity `json:"grade"`
	What  string   `json:"what"`
	Next  string   `json:"next"` // the remedy, or "" if What includes it

	Stack string `json:"stack,omitempty"` // stack trace of a stuck handler
}

// Diagnose returns the findings, most severe first.
func Diagnose(s *Survey) []Finding {
	list := []Finding{}

	for _, check := range [...]func(s *Survey) []Finding{
		lostQuorum, healthReasons, waitingRollout, flagged, fullDisks, faultyProcesses, // problems
		noFaultTolerance, colocatedVoters, colocatedMirrors, leavingVoters, smallerTarget, // risks
		quarantinedProcesses, withoutDisk, mixedVersions, clockSkew, noSpareMemory, backupTrouble,
	} {
		list = append(list, check(s)...)
	}

	return list
}

// findingf returns a single finding.
func findingf(g Severity, next, format string, args ...any) []Finding {
	return []Finding{{Grade: g, What: fmt.Sprintf(format, args...), Next: next}}
}

// healthReasons reports the reasons in the cluster's status, except those that [flagged] reports in more detail.
func healthReasons(s *Survey) []Finding {
	var list []Finding

	for i, reason := range s.status.Reasons {
		if i == 0 && phrase.Quorumless(&s.status) { // lostQuorum reports this reason
			continue
		}

		if slices.ContainsFunc(s.members, func(m admin.Member) bool {
			return len(m.Flags) > 0 && m.Status != admin.StatusFenced && reason == phrase.Placed(&m)+" is "+string(m.Status)
		}) {
			continue
		}

		f := Finding{Grade: wrong, What: reason}
		if i < len(s.status.Next) {
			f.Next = s.status.Next[i]
		}

		list = append(list, f)
	}

	return list
}

func waitingRollout(s *Survey) []Finding {
	ro := s.status.Rollout
	if ro == nil || phrase.Quorumless(&s.status) { // rollout commands need a leader
		return nil
	}

	why := strings.TrimSuffix(": "+ro.Message, ": ")

	if ro.Phase == admin.Paused {
		return findingf(wrong, render.NextCommands(ro), "rollout %d to %s needs an operator%s", ro.Revision, ro.To, why)
	}

	if ro.Phase == admin.Failed {
		return findingf(wrong, fmt.Sprintf("segue rollout status %d", ro.Revision), "rollout %d to %s could neither finish nor roll back%s",
			ro.Revision, ro.To, why)
	}

	return nil
}

// flagged reports each member's [admin.Flag] values: conditions that need attention. It skips fenced members,
// because [healthReasons] reports any problem with their shards, and likewise slow parts.
func flagged(s *Survey) []Finding {
	var list []Finding

	for _, m := range s.members {
		for _, f := range m.Flags {
			what := fmt.Sprintf("%s is %s: %s", phrase.Placed(&m), phrase.Code(f.Code), f.Text)
			if m.Status != admin.StatusFenced && f.Code != phrase.SlowFlag && !slices.Contains(s.status.Reasons, what) {
				list = append(list, Finding{Grade: wrong, What: what, Next: "segue members"})
			}
		}
	}

	return list
}

// fullDisks reports nodes that are low on disk space. It skips the node that answered the status request, because
// [healthReasons] already reports that node's disk.
func fullDisks(s *Survey) []Finding {
	var list []Finding

	for _, x := range s.scrapes {
		if x.durable && x.free < cluster.LowDisk && x.node != s.status.Node {
			list = append(list, findingf(wrong, "free disk space before stopping the node",
				"the disk of %s is full (%s free)", x.node, render.Bytes(x.free))...)
		}
	}

	return list
}

func noFaultTolerance(s *Survey) []Finding {
	switch {
	case s.status.Leader == "" || s.status.Tolerates > 0:
		return nil
	case s.raft.Wanted == 1:
		return findingf(risky, "start more nodes, with --voters 3", "there is only one voter: if it fails, the cluster is unavailable")
	}

	return findingf(risky, "segue raft list", "if one more voter fails, the cluster loses its quorum and is unavailable")
}

// voters returns the members that vote.
func (s *Survey) voters() []admin.Member {
	return slices.DeleteFunc(slices.Clone(s.members), func(m admin.Member) bool {
		return m.Raft != admin.RaftVoter && m.Raft != admin.RaftLeader
	})
}

// leavingVoters warns if all voters run a release that no longer owns shards.
func leavingVoters(s *Survey) []Finding {
	voters := s.voters()
	if len(voters) == 0 || slices.ContainsFunc(voters, func(m admin.Member) bool { return !m.Hosting || m.Release != voters[0].Release }) {
		return nil
	}

	for _, r := range s.status.Releases {
		if r.Release == voters[0].Release && r.Shards == 0 && len(s.status.Releases) > 1 {
			return findingf(risky, "stop its nodes with SIGTERM, not SIGKILL, so that they transfer their votes",
				"all voters run release %s, which no longer owns any shards", r.Release)
		}
	}

	return nil
}

// smallerTarget finds a rollout to a release with fewer nodes.
func smallerTarget(s *Survey) []Finding {
	ro := s.status.Rollout
	if ro == nil || ro.Phase.Ended() {
		return nil
	}

	from, to := ro.From, ro.To
	if ro.Phase == admin.Aborting || ro.Phase == admin.RollingBack {
		from, to = to, from
	}

	nodes := map[string]int{}
	for _, r := range s.status.Releases {
		nodes[r.Release] = r.Nodes
	}

	if nodes[to] >= nodes[from] {
		return nil
	}

	return findingf(risky, "start more nodes of release "+to+", or check that the state fits",
		"the state of %s of release %s will move to %d of release %s",
		phrase.Plural(uint64(nodes[from]), "node", "nodes"), from, nodes[to], to)
}

func quarantinedProcesses(s *Survey) []Finding {
	if len(s.quarantined) == 0 {
		return nil
	}

	return findingf(risky, "segue processes --quarantined",
		"%s could not move with their shards, and need nodes of a release that can read them",
		phrase.Plural(uint64(len(s.quarantined)), "process", "processes"))
}

// withoutDisk warns unless a majority of the voters has a data directory, which the cluster needs to survive a
// stop of all nodes. A voter without metrics is assumed to have one.
func withoutDisk(s *Survey) []Finding {
	voters, without := s.voters(), 0

	for _, x := range s.scrapes {
		if x.err == nil && !x.durable && slices.ContainsFunc(voters, func(m admin.Member) bool { return m.Node == x.node }) {
			without++
		}
	}

	if without == 0 || len(voters)-without > len(voters)/2 {
		return nil
	}

	return findingf(risky, "restart them with --data-dir, one at a time",
		"%d of %d voters have no data directory: if all nodes stop at once, the cluster is lost", without, len(voters))
}

// mixedVersions warns if nodes run different versions of Segue outside a rollout.
func mixedVersions(s *Survey) []Finding {
	if ro := s.status.Rollout; ro != nil && !ro.Phase.Ended() {
		return nil
	}

	nodes := map[string]uint64{}

	for _, x := range s.scrapes {
		if x.segue != "" {
			nodes[x.segue]++
		}
	}

	if len(nodes) < 2 {
		return nil
	}

	var counts []string
	for _, v := range slices.Sorted(maps.Keys(nodes)) {
		counts = append(counts, v+" on "+phrase.Plural(nodes[v], "node", "nodes"))
	}

	return findingf(risky, "upgrade the older nodes: newer features are unavailable until then",
		"nodes run different versions of Segue: %s", strings.Join(counts, ", "))
}

// clockSkew warns if two clocks differ by at least a second, after allowing for measurement error.
func clockSkew(s *Survey) []Finding {
	var ahead, behind *scrape

	for i := range s.scrapes {
		x := &s.scrapes[i]
		if x.err != nil {
			continue
		}

		if ahead == nil || x.least > ahead.least {
			ahead = x
		}

		if behind == nil || x.most < behind.most {
			behind = x
		}
	}

	if ahead == nil || ahead.least-behind.most < time.Second {
		return nil
	}

	return findingf(risky, "synchronize the machines' clocks: Segue corrects a wrong clock only while most are right",
		"the clock of %s is ahead of %s by at least %s", ahead.node, behind.node, phrase.Duration(ahead.least-behind.most))
}
