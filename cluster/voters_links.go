package cluster

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

// unreliableFor is how long a poll that a running node has missed counts against the leader's links.
const unreliableFor = 5 * time.Second

// A link is what the polls have shown of the way to one node.
type link struct {
	inc      segue.Incarnation // a restart explains missed polls
	quick    bool              // the last poll was answered in the usual time
	missedAt int64             // by the clock of leases, or 0; a later renewal shows that the node runs despite missed polls
	failedAt time.Time         // when the node last proved to be running after a missed or slow poll
}

// observeLinks updates the links after a round of polls. The argument slow holds the nodes whose answers took longer than usual.
func (v *votersWork) observeLinks(slow map[segue.NodeID]bool) {
	links := make(map[segue.NodeID]link, len(v.progress))

	for id, p := range v.progress {
		l, m := v.links[id], v.c.record(id)
		if l.inc != m.Inc {
			l = link{inc: m.Inc}
		}

		if slow[id] || (l.missedAt != 0 && (p.Missed == 0 || v.c.leases.RenewedSince(&m, l.missedAt))) {
			l.missedAt, l.failedAt = 0, time.Now()
		}

		l.quick = p.Missed == 0 && !slow[id]

		if p.Missed > 0 && l.missedAt == 0 {
			l.missedAt = v.c.leases.now() + int64(pollTimeout) // a dead node's last renewal may still be in flight
		}

		links[id] = l
	}

	v.links = links
}

// linksFail reports whether the polls of most nodes fail although those run. The leader would then take them for dead, and shrink the
// voters around itself, the one node that may be sick.
//
// With an even number of voters, one quick answer refutes that: slow polls would notice the loss of half of them too late.
func (v *votersWork) linksFail(even bool) bool {
	failing := 0

	for _, l := range v.links {
		if even && l.quick {
			return false
		}

		if time.Since(l.failedAt) < unreliableFor {
			failing++
		}
	}

	return failing > 1 && 2*failing >= min(len(v.links), pollSpare)
}

// thresholds sets the thresholds for judging nodes, and returns the timeout of a poll.
func (v *votersWork) thresholds(view *voters.View, even bool) (timeout time.Duration) {
	failing := v.linksFail(even)
	timeout = v.c.cfg.stretch(pollTimeout)
	v.config = voters.Config{MaxContact: v.c.cfg.stretch(2 * pollSeldom), Confirm: v.c.cfg.stretch(pollTimeout + pollOften)}

	if asked, leaves := view.Leaving[v.c.id]; failing || (leaves && view.Now.Sub(asked) > successorPatience) {
		timeout = slowPollTimeout
		v.config = voters.Config{MaxContact: 3 * slowPollTimeout, Confirm: 2 * slowPollTimeout, MinStable: pollOften}
	}

	if failing {
		v.config.MaxMissed = slowMisses
	}

	v.config.Confirm += v.c.DiskAllowance()
	v.config.Patience = replacementWait + 2*v.c.DiskAllowance()

	return timeout
}

// removesTooEarly reports whether an action would leave too few voters, although the leaving voter still runs and another node that
// could replace it holds a lease. Only missed polls lead to that, and a new leader cannot know yet that its links fail.
func (v *votersWork) removesTooEarly(view *voters.View, a voters.Action) bool {
	asked, leaving := view.Leaving[a.Node]
	if a.Kind != voters.Remove || !leaving || view.Now.Sub(asked) >= v.config.Patience {
		return false
	}

	now, member := v.c.leases.now(), view.Table.Members[a.Node]
	runs := view.Now.Sub(asked) < slowPollTimeout || v.c.leases.RenewedSince(&member, now-int64(slowPollTimeout))

	var (
		count          int
		votes, replace bool
	)

	for _, s := range view.Servers {
		m := view.Table.Members[s.ID]
		_, leaves := view.Leaving[s.ID]

		if s.Voter {
			count++
			votes = votes || s.ID == a.Node
		} else if !leaves && v.c.leases.RenewedSince(&m, now-int64(slowPollTimeout)) {
			replace = true
		}
	}

	return runs && !member.Fenced && votes && replace && count%2 == 1 && count <= view.Wanted
}
