package protocol

import "github.com/segue-cluster/segue"

// When the leader fences a dead owner, it knows only the owner's last reported process count. If that was 0, the
// loss of processes created since would go unreported. An owner that has reported 0 therefore announces its next
// process, and creates it only once Raft has the entry. See docs/internals/failures.md.

// A distant caller's retry may always arrive after the next report has voided the announcement. After
// missedAnnouncements in a row, the owner therefore counts the expected process in up to expectedReports reports.
const (
	missedAnnouncements = 3
	expectedReports     = 10
)

// An expectation tracks the announcements that no request has used.
type expectation struct{ missed, reports int }

// Report returns the process count that this node reports to the leader, including processes that are being
// created. After it has returned 0, the next process is announced.
func (r *Replica) Report() int {
	n := r.dir.Len() + len(r.procs)

	for _, p := range r.index.vacant {
		if p.mode == None || (!p.exists && p.idle()) {
			n--
		}
	}

	if n == 0 && r.inUse && r.expected.reports > 0 {
		r.expected.reports--

		return 1
	}

	if n == 0 {
		r.inUse, r.announcing = false, 0
	}

	return n
}

// announced reports whether request c may create a process. If an announcement is needed first, it starts one and
// refuses c, whose caller retries.
func (r *Replica) announced(c *call, out *Effects) bool {
	if !r.cfg.Announces || r.inUse || !r.owner() {
		r.expected = expectation{}

		return true
	}

	if r.announcing == 0 {
		r.turns++
		r.announcing = r.turns
		out.add(Effect{Kind: EffectAnnounce, Turn: r.announcing})
	}

	c.refuse(segue.ErrRetry.Code(), "the first process of the shard is being announced", out)

	return false
}

// Announced is the outcome of [EffectAnnounce].
func (r *Replica) Announced(turn uint64, done bool) {
	if r.announcing == turn { // otherwise Report has returned 0 meanwhile, which voids this announcement
		r.inUse, r.announcing = done, 0

		if done {
			r.expected.missed++
		}
	}

	if r.expected.missed == missedAnnouncements {
		r.expected = expectation{reports: expectedReports}
	}
}
