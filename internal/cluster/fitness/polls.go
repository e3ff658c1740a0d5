package fitness

import (
	"maps"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Verdict says how well the leader reaches a node. The leader itself is Slow while its own links may be at fault.
type Verdict uint8

// The verdicts, from the best to the worst. A node that was not polled, or has missed only a few polls, is Healthy.
const (
	Healthy      Verdict = iota
	Slow                 // answers late, or proves to be running while it misses polls
	Unresponsive         // misses its polls, but has only just given a sign of life
	Unreachable          // misses its polls, and gives no other sign of life
	Lost                 // is also gone from the gossip of some node, for as long as a fence would take
)

const (
	// With an even number of voters, maxMissed polls must fit well within Raft's leader lease, so that the leader can remove an
	// unresponsive voter before it has to step down.
	maxMissed  = 3
	slowMissed = 10 // replaces it while the leader's links may be at fault

	runsFor       = time.Second     // how long a sign of life shows that a node may run
	slowRunsFor   = 3 * time.Second // the same for a node whose links are known to delay those signs
	unreliableFor = 5 * time.Second // how long a poll that a running node has missed counts against the leader's links
	enoughFailing = 4               // machines whose polls fail, in a cluster in which the leader polls only some

	// MissesPerSearch is the number of polls that an unreachable voter misses between two searches for it in the gossip of others.
	MissesPerSearch = 4
)

// A Poll is the state of the leader's requests to one node.
type Poll struct {
	Missed int           // consecutive polls without an answer
	Late   bool          // the latest answer took longer than a poll usually may
	Silent time.Duration // since its last sign of life besides an answer: a renewal of its lease, or its request to leave
	Gone   bool          // a search has found that some node's gossip lost it long ago
}

// A link is what the polls have shown of the way to one node.
type link struct {
	inc      segue.Incarnation // a restart explains missed polls
	missedAt time.Time         // a later sign of life shows that the node runs despite missed polls
	failedAt time.Time         // when the node last proved to be running after a missed or late poll
	runs     bool              // it has proved that since it last answered
	gone     bool
}

// after returns the link after a round of polls.
func (l link) after(p Poll, inc segue.Incarnation, now time.Time) link {
	if l.inc != inc {
		l = link{inc: inc}
	}

	if p.Late || (!l.missedAt.IsZero() && (p.Missed == 0 || p.Silent < now.Sub(l.missedAt))) {
		l.missedAt, l.failedAt = time.Time{}, now
		l.runs = true
	}

	if p.Missed > 0 && l.missedAt.IsZero() {
		l.missedAt = now.Add(PollTrip) // a dead node's last renewal may still be in flight
	}

	l.runs = p.Missed > 0 && l.runs && p.Silent < slowRunsFor
	l.gone = p.Missed > 0 && (l.gone || p.Gone)

	return l
}

// Polled takes a round of the leader's polls, and returns the verdicts on those nodes and on the leader. A leader whose links fail would
// take the others for dead, and shrink the voters around the one machine that may be sick, so it is more patient then. If the number
// of voters is even, a quick answer from another machine ends that patience: it would notice the loss of half of them too late.
func (j *Judge) Polled(t *ownership.Table, polls map[segue.NodeID]Poll, even bool, now time.Time) map[segue.NodeID]Verdict {
	var all, failing, quick []segue.NodeID

	before := j.links
	j.links = make(map[segue.NodeID]link, len(polls))

	for id, p := range polls {
		j.links[id], all = before[id].after(p, t.Members[id].Inc, now), append(all, id)

		if now.Sub(j.links[id].failedAt) < unreliableFor {
			failing = append(failing, id)
		}

		if p.Missed == 0 && !p.Late {
			quick = append(quick, id)
		}
	}

	n := len(Machines(t, j.self, failing))
	j.failing = n > 1 && (n >= enoughFailing || 2*n >= len(Machines(t, j.self, all)))
	maps.DeleteFunc(j.inquiries, func(id segue.NodeID, q inquiry) bool { return !t.Serves(id, q.inc) })

	verdicts, limit := map[segue.NodeID]Verdict{}, maxMissed
	if j.doubtsOwnLinks(now) && (!even || len(Machines(t, j.self, quick)) == 0) {
		verdicts[j.self], limit = Slow, slowMissed
	}

	for id, p := range polls {
		switch {
		case j.links[id].gone:
			verdicts[id] = Lost
		case p.Late || j.links[id].runs:
			verdicts[id] = Slow
		case p.Missed < limit:
		case p.Silent < runsFor:
			verdicts[id] = Unresponsive
		default:
			verdicts[id] = Unreachable
		}
	}

	return verdicts
}
