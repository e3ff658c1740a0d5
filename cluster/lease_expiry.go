package cluster

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/sabotage"
)

// listen returns the listening time: a clock that omits most of any period in which this leader's machine slept or
// its process was stopped. No renewal could arrive then, so that time must not count as a member's silence. The
// caller holds l.mu.
func (l *leases) listen() int64 {
	now := l.now()
	l.open += min(now-l.looked, int64(maxListenGap))
	l.looked = now

	return l.open
}

// certify records that an incarnation is confirmed dead.
func (l *leases) certify(node segue.NodeID, inc segue.Incarnation) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return segue.ErrNoLeader
	}

	l.certain[node] = inc

	return nil
}

// expired reports whether a member may be fenced, because it is confirmed dead or has been silent for the given
// time. If so, its renewals are refused from now on. Without any renewal, silence counts from when this leader
// first saw the member, which may have just joined or hold a former leader's lease.
func (l *leases) expired(m *ownership.Member, after time.Duration) (reason string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return "", false
	}

	h := l.of(m)
	silent := time.Duration(l.listen() - max(h.open, l.resetAt))

	if sabotage.Off(sabotage.Patience) {
		after = time.Second
	}

	switch inc, dead := l.certain[m.Node]; {
	case dead && inc == m.Inc:
		reason = "confirmed dead"
	case silent >= after:
		reason = fmt.Sprintf("unresponsive for %v", silent.Round(time.Second))
	default:
		return "", false
	}

	h.over, h.runs = true, false // refuse renewals while the fence is being committed
	l.held[m.Node] = h

	return reason, true
}

// silent returns the listening time since a member's last contact, or else since this leader first saw it. It
// reports false if there is no record of the member.
func (l *leases) silent(m *ownership.Member) (time.Duration, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	h, ok := l.held[m.Node]

	return time.Duration(l.listen() - h.open), ok && h.inc == m.Inc
}

// heardSince reports whether a member renewed its lease after a moment of the
// leader's clock.
func (l *leases) heardSince(m *ownership.Member, at int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	h := l.held[m.Node]

	return h.inc == m.Inc && h.runs && h.heard > at
}

// leased reports whether a member holds a lease by the leader's clock.
func (l *leases) leased(m *ownership.Member) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	h, ok := l.held[m.Node]

	return ok && h.inc == m.Inc && h.runs && l.now() < h.heard+l.length
}
