package lease

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// expired reports whether a member's lease has expired. The member can still renew it. The caller holds g.mu.
func (g *Grantor) expired(m *ownership.Member, now int64) bool {
	return g.leading && (g.recordOf(m, now).revoked || g.countedSilence(m, now) >= g.waitFor(m))
}

// RevokeToSuspend reports whether a member may be suspended, because its lease has expired. If so, renewals are
// refused until it resumes, including any that arrive while the suspension is being committed.
func (g *Grantor) RevokeToSuspend(m *ownership.Member, now int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.expired(m, now) {
		return false
	}

	g.revoke(m.Node, false)

	return true
}

// RevokeToFence reports whether a member may be fenced, because it is confirmed dead or has been silent for the
// given time. If so, its renewals are refused from now on.
func (g *Grantor) RevokeToFence(m *ownership.Member, after time.Duration, now int64) (reason string, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return "", false
	}

	if sabotage.Off(sabotage.Patience) {
		after = time.Second
	}

	switch silent := g.countedSilence(m, now); {
	case g.dead[m.Node] == m.Inc:
		reason = "confirmed dead"
	case silent >= after:
		reason = fmt.Sprintf("unresponsive for %v", silent.Round(time.Second))
	default:
		return "", false
	}

	g.revoke(m.Node, true)

	return reason, true
}

// revoke refuses the renewals of a member that has a record. The caller holds g.mu.
func (g *Grantor) revoke(node segue.NodeID, fencing bool) {
	r := g.records[node]
	r.revoked, r.granted = true, false
	r.fencing = r.fencing || fencing
	g.records[node] = r
}

// Readmit reports whether a suspended member has asked to renew its lease. If so, it gets one after it has resumed.
// Any fence that the caller has proposed must precede that Resume in the log.
func (g *Grantor) Readmit(m *ownership.Member, now int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return false
	}

	r := g.recordOf(m, now)
	r.fencing = r.fencing && !r.returned
	g.records[m.Node] = r

	return r.returned
}

// Certify records that an incarnation is confirmed dead.
func (g *Grantor) Certify(node segue.NodeID, inc segue.Incarnation) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return segue.ErrNoLeader
	}

	g.dead[node] = inc

	return nil
}

// Dead reports whether a member is confirmed dead.
func (g *Grantor) Dead(m *ownership.Member) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.dead[m.Node] == m.Inc
}

// MayServe reports whether a member may hold a lease from any leader, including a former one.
func (g *Grantor) MayServe(m *ownership.Member, now int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.mayServe(m, now)
}

func (g *Grantor) mayServe(m *ownership.Member, now int64) bool {
	if !g.leading {
		return true
	}

	r := g.recordOf(m, now)

	return g.dead[m.Node] != m.Inc && !r.exited && now < r.heard+int64(g.length)
}

// Evict treats a member as dead on an operator's word. It returns [segue.ErrRetry] while the member may serve.
func (g *Grantor) Evict(m *ownership.Member, now int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return segue.ErrNoLeader
	}

	if g.mayServe(m, now) && !sabotage.Off(sabotage.Removal) {
		return fmt.Errorf("%s may still hold a lease, for at most %v: %w", m.Name, g.length, segue.ErrRetry)
	}

	r := g.recordOf(m, now)
	r.evicted = true
	g.records[m.Node] = r
	g.dead[m.Node] = m.Inc
	g.revoke(m.Node, true)

	return nil
}

// Evicted reports whether [Grantor.Evict] has succeeded for a member.
func (g *Grantor) Evicted(m *ownership.Member) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	r := g.records[m.Node]

	return r.inc == m.Inc && r.evicted
}
