package lease

import (
	"math"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// MaxListenGap is the most that one pause of the leader counts toward a member's silence.
const MaxListenGap = 2 * RenewEvery

// listen returns the listening time: a clock that omits most of any period in which this leader's machine slept or
// its process was stopped. No renewal could arrive then, so that time must not count as a member's silence. The
// caller holds g.mu.
func (g *Grantor) listen(now int64) time.Duration {
	gap := MaxListenGap
	if g.shortest < g.length {
		gap = min(gap, 2*g.shortest/renewalsPerLease)
	}

	if now > g.latest { // concurrent callers read the clock before they take the lock
		g.listened += min(time.Duration(now-g.latest), gap)
		g.latest = now
	}

	return g.listened
}

// countedSilence returns the silence that counts toward a suspension or a fence. Without any renewal, it begins
// when this leader first saw the member, which may hold a former leader's lease. The caller holds g.mu.
func (g *Grantor) countedSilence(m *ownership.Member, now int64) time.Duration {
	return g.listen(now) - max(g.recordOf(m, now).listened, g.resetAt)
}

// Silence returns the listening time since a member's last contact, or else since this leader first saw it. It
// reports false if there is no record of the member.
func (g *Grantor) Silence(m *ownership.Member, now int64) (time.Duration, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	r, ok := g.records[m.Node]

	return g.listen(now) - r.listened, ok && r.inc == m.Inc
}

// InContact reports whether a member's last contact is within the shortest lease of any member, so that a leader
// notices its own partition before it suspends that member.
func (g *Grantor) InContact(m *ownership.Member, now int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	// A restart may wait a whole lease to join, and a transfer of leadership would begin that wait again.
	if r, asked := g.restarts[m.Node]; asked && r.start != m.Start && time.Duration(now-r.asked) < g.length+MaxListenGap {
		return true
	}

	return !g.leading || g.listen(now)-g.recordOf(m, now).listened < usable(g.shortest)
}

// ResetSilence restarts the timeouts after which unresponsive members are suspended or fenced. Call it while
// too few voters renew their leases with this leader, because of a partition or because the leader cannot write
// its log and so grants none. When the fault ends, members renew at different times, and without the reset the
// slower ones would be fenced for an outage that was the leader's.
func (g *Grantor) ResetSilence(now int64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.resetAt = g.listen(now)
}

// Hear ends the silence of a member that is running, but cannot ask for a lease yet. After patience it only prevents a fence,
// and no longer a suspension.
func (g *Grantor) Hear(m *ownership.Member, patience time.Duration, now int64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return
	}

	if r := g.recordOf(m, now); m.Suspended || r.revoked || time.Duration(now-r.heard) < patience {
		r.listened = g.listen(now)
		g.records[m.Node] = r
	}
}

// Overdue returns by how many of its leases a member's silence exceeds the time after which it may be suspended. The result is
// negative before that time, and infinite once the lease is revoked.
func (g *Grantor) Overdue(m *ownership.Member, now int64) float64 {
	g.mu.Lock()
	defer g.mu.Unlock()

	switch {
	case !g.leading:
		return math.Inf(-1)
	case g.recordOf(m, now).revoked:
		return math.Inf(1)
	}

	return float64(g.countedSilence(m, now)-g.waitFor(m)) / float64(g.leaseOf(m))
}
