package lease

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Grantor is the leader's record of which members may serve, and until when. It is safe for concurrent use.
type Grantor struct {
	length time.Duration

	mu       sync.Mutex // guards the fields below
	leading  bool
	latest   int64         // the latest time that was passed to listen
	listened time.Duration // listening time: a clock that omits this leader's own pauses
	resetAt  time.Duration // listening time before which no silence counts
	records  map[segue.NodeID]record
	dead     map[segue.NodeID]segue.Incarnation // incarnations that are confirmed dead
	restarts map[segue.NodeID]restart           // each member's latest restart that asked to join

	declared map[segue.Incarnation]time.Duration // see Declare
	shortest time.Duration                       // the shortest lease of any member
}

// A record describes an incarnation since it joined or resumed.
type record struct {
	inc      segue.Incarnation
	resumed  uint64
	heard    int64         // time of the last renewal; before the first, when this leader first saw the member
	listened time.Duration // the listening time at heard
	granted  bool          // a lease was granted, valid for one period from heard
	revoked  bool          // renewals are refused: the node is about to be suspended or fenced
	returned bool          // the node asked to renew during its suspension
	exited   bool          // the next run of the node has proved that this one has exited
	fencing  bool          // a fence may be on its way to the log
	evicted  bool          // an operator has forced the node to leave
}

// A restart is a new run of a node that asks to join while an earlier incarnation is still a member.
type restart struct {
	start uint64
	asked int64 // when it first asked to join
}

// NewGrantor returns a Grantor that does not lead yet.
func NewGrantor(length time.Duration) *Grantor { return &Grantor{length: length, shortest: length} }

// Declare sets, by incarnation, the silence after which a member may be suspended. The Grantor retains the map. Other
// incarnations get the default lease length. Declare a shorter time only after the incarnation has called
// [Holder.Shorten]. A declared time never makes a fence happen sooner.
func (g *Grantor) Declare(waits map[segue.Incarnation]time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.declared, g.shortest = waits, g.length
	for _, wait := range waits {
		g.shortest = min(g.shortest, wait)
	}
}

// waitFor returns the silence after which a member may be suspended. The caller holds g.mu.
func (g *Grantor) waitFor(m *ownership.Member) time.Duration {
	return cmp.Or(g.declared[m.Inc], g.length)
}

// leaseOf returns the length of a member's lease. The caller holds g.mu.
func (g *Grantor) leaseOf(m *ownership.Member) time.Duration { return min(g.length, g.waitFor(m)) }

// Lead resets the records. Call it when this node is elected and has applied the entries of all former leaders.
func (g *Grantor) Lead(now int64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.leading = true
	g.latest = now
	g.resetAt = 0
	g.records = map[segue.NodeID]record{}
	g.dead = map[segue.NodeID]segue.Incarnation{}
	g.restarts = map[segue.NodeID]restart{}
}

// Resign records that this node no longer leads.
func (g *Grantor) Resign() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.leading = false
}

// Leading reports whether Lead was called after the last Resign.
func (g *Grantor) Leading() bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.leading
}

// Grant renews the lease of a live member. The caller must have confirmed its leadership since the request
// arrived, and must keep the table from changing during the call.
func (g *Grantor) Grant(m *ownership.Member, now int64) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return segue.ErrNoLeader
	}

	r := g.recordOf(m, now)
	if m.Suspended || !r.revoked {
		r.listened = g.listen(now)
		r.heard = g.latest
	}

	if r.revoked || m.Suspended {
		r.returned = true
		g.records[m.Node] = r

		return fmt.Errorf("the lease of node %s expired; it must resume first: %w", m.Node, segue.ErrRetry)
	}

	r.granted = true
	g.records[m.Node] = r

	return nil
}

// recordOf returns a member's record, starting a new one if it has just joined or resumed. The caller holds g.mu.
func (g *Grantor) recordOf(m *ownership.Member, now int64) record {
	r, known := g.records[m.Node]

	switch {
	case !known || r.inc != m.Inc:
		r = record{inc: m.Inc}
	case r.resumed != m.Resumed: // a Resume that was already in flight does not cancel a fence
		r = record{inc: m.Inc, fencing: r.fencing, evicted: r.evicted, revoked: r.fencing || r.evicted}
	default:
		return r
	}

	r.resumed = m.Resumed
	r.listened = g.listen(now)
	r.heard = g.latest
	g.records[m.Node] = r

	return r
}

// Leased reports whether a member holds a lease from this leader. If not, it may still hold a former leader's.
func (g *Grantor) Leased(m *ownership.Member, now int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.renewedSince(m, now-int64(g.leaseOf(m)))
}

// RenewedSince reports whether a member has renewed its lease after the given time.
func (g *Grantor) RenewedSince(m *ownership.Member, at int64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.renewedSince(m, at)
}

// SinceRenewal returns the time since a member's last renewal with this leader, or the longest duration if there was none.
func (g *Grantor) SinceRenewal(m *ownership.Member, now int64) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.renewedSince(m, math.MinInt64) {
		return math.MaxInt64
	}

	return time.Duration(now - g.records[m.Node].heard)
}

func (g *Grantor) renewedSince(m *ownership.Member, at int64) bool {
	r := g.records[m.Node]

	return r.inc == m.Inc && r.granted && r.heard > at
}

// Restarting records that a new run of a member's node asks to join. The result renewed is the time of the member's last
// renewal, or 0 if it holds no lease or is confirmed dead. The result asked is when the new run first asked. Both are 0
// if this node does not lead.
func (g *Grantor) Restarting(m *ownership.Member, start uint64, now int64) (renewed, asked int64) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.leading {
		return 0, 0
	}

	if g.restarts[m.Node].start != start {
		g.restarts[m.Node] = restart{start: start, asked: now}
	}

	if g.dead[m.Node] != m.Inc && !g.records[m.Node].exited && g.renewedSince(m, now-int64(g.length)) {
		renewed = g.records[m.Node].heard
	}

	return renewed, g.restarts[m.Node].asked
}

// Superseded records that the next run of a node has proved an incarnation's death, so that it may join at once.
// Unlike [Grantor.Certify], it causes no fence.
func (g *Grantor) Superseded(node segue.NodeID, inc segue.Incarnation) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if r, known := g.records[node]; known && r.inc == inc {
		r.exited = true
		g.records[node] = r
	}
}

// Forget drops the records of former members, which would accumulate on a long-lived leader.
func (g *Grantor) Forget(t *ownership.Table) {
	g.mu.Lock()
	defer g.mu.Unlock()

	keepMembers(g.records, t)
	keepMembers(g.dead, t)
	keepMembers(g.restarts, t)
}

func keepMembers[V any](byNode map[segue.NodeID]V, t *ownership.Table) {
	maps.DeleteFunc(byNode, func(id segue.NodeID, _ V) bool { return t.Members[id].Node.IsZero() })
}
