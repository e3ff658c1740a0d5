package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/internal/sabotage"
)

const (
	renewEvery   = 500 * time.Millisecond // interval between renewals of a lease
	leaseEvery   = 50 * time.Millisecond  // interval between retries of a failed renewal
	grantEvery   = 50 * time.Millisecond  // window in which renewals share one confirmation of leadership
	maxListenGap = 2 * renewEvery         // the most that a pause of the leader adds to a member's silence
)

// Leased reports whether this node may serve its shards now, by the clock in [Config]. The
// holder treats a lease as 10% shorter than the leader does.
func (c *Cluster) Leased() bool { return c.LeasedAt(c.cfg.Clock()) }

// LeasedAt is [Cluster.Leased] for a caller that has just read the clock.
func (c *Cluster) LeasedAt(now int64) bool { return now < c.leaseEnd.Load() }

// DoubtfulAt reports whether this node has been out of contact with the leader for long enough
// to have been fenced, with a 10% margin.
func (c *Cluster) DoubtfulAt(now int64) bool { return now >= c.sureUntil.Load() }

// Unleased returns how long this node has been without a lease: 0 while it has one, and false
// if it never had one.
func (c *Cluster) Unleased() (time.Duration, bool) {
	end := c.leaseEnd.Load()

	return max(0, time.Duration(c.cfg.Clock()-end)), end != 0
}

// Outage returns the total time without a lease between this node's first and latest leases,
// in nanoseconds.
func (c *Cluster) Outage() int64 { return c.unleased.Load() }

// holdLease gets a lease as soon as this node is a member, and renews it until
// ctx is done.
func (c *Cluster) holdLease(ctx context.Context) {
	select {
	case <-c.entered:
	case <-ctx.Done():
		return
	}

	for {
		wait := renewEvery
		if !c.renew(ctx) || !c.Leased() { // retry soon: a new leader gives shards only to nodes that have renewed with it
			wait = leaseEvery
		}

		if !clock.Pause(ctx, wait) {
			return
		}
	}
}

// renew requests a lease, and reports whether the leader granted one that this node may already use.
func (c *Cluster) renew(ctx context.Context) bool {
	inc := segue.Incarnation(c.inc.Load())
	changed := c.raft.LeaderChanged()
	leader, ok := c.raft.Leader()

	if inc == 0 || !ok {
		return false
	}

	grant := receivedGrant{}
	c.machine.View(func(t *ownership.Table) { grant.index = t.Index })

	body := c.renewal(ctx)

	// The lease counts from before the request, so it ends here before it ends on the leader.
	sent := c.cfg.Clock()

	ctx, cancel := context.WithTimeout(ctx, c.cfg.Lease/2)
	defer cancel()

	if leader == c.id { // a local request may block on the disk while another node takes over
		go func() {
			select {
			case <-changed:
				cancel()
			case <-ctx.Done():
			}
		}()
	}

	err := c.reportProfile(ctx, leader)
	if err == nil {
		err = c.ask(ctx, leader, opRenew, body, &grant.grantBody)
	}

	if err != nil {
		if !c.removed(err) {
			c.cfg.Logger.DebugContext(ctx, "failed to renew the lease", "err", err)
		}

		return false
	}

	c.lastGrant.Store(&grant)

	if c.delivered.Load() < grant.After {
		return false // the data plane has not learned yet which shards this node lost
	}

	had := c.Leased()
	if without, before := c.Unleased(); before {
		c.unleased.Add(int64(without)) // before leaseEnd, so that a reader of the new lease also sees the outage
	}

	fenceAfter := cmp.Or(time.Duration(grant.FenceAfter)*time.Millisecond, c.cfg.FenceAfter)
	if c.cfg.Storage == ownership.StorageShared { // see [succession.FencesEarly]
		fenceAfter = min(fenceAfter, c.cfg.Lease)
	}

	c.leaseEnd.Store(sent + used(int64(c.cfg.Lease)))
	c.sureUntil.Store(sent + used(int64(fenceAfter)))

	if !had && c.Leased() {
		c.cfg.Leased()
	}

	return true
}

// renewal returns this node's request for a lease, with its report on its shards.
func (c *Cluster) renewal(ctx context.Context) *renewBody {
	body := &renewBody{Node: c.id, Inc: c.Inc()}

	for shard, n := range c.cfg.Counts() {
		body.Counts = append(body.Counts, countBody{Shard: shard, Processes: n})
	}

	if c.cfg.Kept != nil {
		body.KeptInc, body.Kept = c.cfg.Kept(ctx)
	}

	if c.cfg.Mirrored != nil {
		known := false
		c.machine.View(func(t *ownership.Table) { known = t.Level >= ownership.LevelMirrors })

		if known {
			body.Mirrored = c.cfg.Mirrored()
		}
	}

	return body
}

// used returns the part of a lease period that the holder may use. The last tenth is a margin for clock drift.
func used(length int64) int64 { return length * 9 / 10 }

// leases is the leader's record of which members may serve, and until when. Other nodes do not maintain it.
type leases struct {
	now     clock.Clock
	length  int64
	confirm func(ctx context.Context) error     // see [Cluster.confirm]
	view    func(f func(t *ownership.Table))    // calls f with the table locked
	usage   func(shard segue.ShardID) fsm.Usage // returns a shard's usage according to the local log

	mu      sync.Mutex // guards the fields below
	since   int64      // when this node became the leader, 0 if it does not lead
	began   uint64     // index of an entry that precedes every report to this leader
	looked  int64      // when listen was last called
	open    int64      // total listening time; see listen
	resetAt int64      // listening time at the last resetSilence
	held    map[segue.NodeID]lease
	certain map[segue.NodeID]segue.Incarnation // incarnations that are confirmed dead
	kept    map[segue.NodeID]keptBy            // each member's latest offer of stored shards
	twins   map[segue.NodeID]twin              // each member's latest restart that asked to join
	waiting []chan error
	counts  map[segue.ShardID]count
	mirrors map[segue.ShardID]bool // whether each shard should have a mirror, according to its owner
	granter bool
}

// A lease is the leader's record of an incarnation since it joined or resumed. The field heard is the time of the
// last renewal. Before the first, it is when the leader first saw the member, and runs is false.
type lease struct {
	inc     segue.Incarnation
	resumed uint64
	heard   int64
	open    int64 // the leader's listening time at heard
	runs    bool  // a lease was granted, valid for one period from heard
	over    bool  // renewals are refused: the node is about to be suspended or fenced
	back    bool  // the node asked to renew during its suspension

	// index is the table's index at the last renewal. The node's next report is newer than that entry.
	index uint64
}

// keptBy is an incarnation's latest offer of the shards that it has stored.
type keptBy struct {
	by    segue.Incarnation
	offer succession.Offer
}

// count is a report of how many processes a shard has.
type count struct {
	processes uint64
	index     uint64            // index of an entry that precedes the report
	owner     segue.Incarnation // the sender; 0 if the report went to an earlier leader
}

// A receivedGrant is the leader's response to a lease renewal of this node.
type receivedGrant struct {
	grantBody

	index uint64 // index of the local table when the request was sent
}

func newLeases(
	cfg *Config, confirm func(context.Context) error, view func(func(*ownership.Table)), usage func(segue.ShardID) fsm.Usage,
) *leases {
	return &leases{now: cfg.Clock, length: int64(cfg.Lease), confirm: confirm, view: view, usage: usage}
}

// of returns a member's record, starting a new one if it has just joined or resumed. The caller holds l.mu.
func (l *leases) of(m *ownership.Member) lease {
	h, known := l.held[m.Node]
	if !known || h.inc != m.Inc || h.resumed != m.Resumed {
		h = lease{inc: m.Inc, resumed: m.Resumed, heard: l.now(), open: l.listen(), index: max(l.began, uint64(m.Inc))}
		l.held[m.Node] = h
	}

	return h
}

// forget drops the records of former members, which would accumulate on a long-lived leader. The caller holds the
// table's lock.
func (l *leases) forget(t *ownership.Table) {
	l.mu.Lock()
	defer l.mu.Unlock()

	left := func(id segue.NodeID) bool {
		_, member := t.Members[id]

		return !member
	}

	maps.DeleteFunc(l.held, func(id segue.NodeID, _ lease) bool { return left(id) })
	maps.DeleteFunc(l.certain, func(id segue.NodeID, _ segue.Incarnation) bool { return left(id) })
	maps.DeleteFunc(l.kept, func(id segue.NodeID, _ keptBy) bool { return left(id) })
	maps.DeleteFunc(l.twins, func(id segue.NodeID, _ twin) bool { return left(id) })
}

// lead resets the records when this node becomes the leader. The initial process counts come from heard, the
// former leader's last grant, which may be nil.
func (l *leases) lead(heard *receivedGrant) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.since = max(l.now(), 1)
	l.looked = l.since
	l.held = map[segue.NodeID]lease{}
	l.certain = map[segue.NodeID]segue.Incarnation{}
	l.counts = map[segue.ShardID]count{}
	l.mirrors = map[segue.ShardID]bool{}
	l.kept = map[segue.NodeID]keptBy{}
	l.twins = map[segue.NodeID]twin{}
	l.began, l.resetAt = 0, 0

	if heard == nil {
		return
	}

	l.began = heard.index

	for _, c := range heard.Shards {
		l.counts[c.Shard] = count{c.Processes, heard.index, 0}
	}
}

// leading reports whether this node leads, and has applied all that former leaders committed.
func (l *leases) leading() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.since != 0
}

// resign records that this node no longer leads.
func (l *leases) resign() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.since = 0
}

// renew grants a lease, which the node may use once its own log has reached the returned index. It first waits for
// a fresh confirmation that this node leads and has applied every fence.
func (l *leases) renew(ctx context.Context, from segue.NodeID, b *renewBody) (after uint64, err error) {
	if b.Node != from {
		return 0, fmt.Errorf("node %s tried to renew the lease of node %s: %w", from, b.Node, segue.ErrBadRequest)
	}

	if err := l.wait(ctx); err != nil {
		return 0, err
	}

	// The table stays locked until the lease is recorded, so that the node cannot be suspended or fenced between
	// the check and the grant.
	l.view(func(t *ownership.Table) { after, err = l.grantTo(t, b) })

	return after, err
}

func (l *leases) grantTo(t *ownership.Table, b *renewBody) (after uint64, err error) {
	if !t.Live(b.Node, b.Inc) {
		return 0, fmt.Errorf("node %s, incarnation %d: %w", b.Node, b.Inc, segue.ErrFenced)
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return 0, segue.ErrNoLeader
	}

	m := t.Members[b.Node]
	h := l.of(&m)

	if h.over || m.Suspended {
		if h.back = true; m.Suspended {
			h.heard, h.open = l.now(), l.listen()
		}

		l.held[b.Node] = h

		return 0, fmt.Errorf("the lease of node %s expired; it must resume first: %w", b.Node, segue.ErrRetry)
	}

	h.heard, h.open, h.runs = l.now(), l.listen(), true
	l.kept[b.Node] = keptBy{by: b.Inc, offer: succession.Offer{Inc: b.KeptInc, Shards: b.Kept}}

	for _, c := range b.Counts {
		if s := t.At(c.Shard); s == nil || s.Owner != b.Node {
			continue // the sender does not know yet that the shard has another owner
		}

		l.counts[c.Shard] = count{c.Processes, h.index, b.Inc}
		l.mirrors[c.Shard] = false
	}

	h.index = t.Index
	l.held[b.Node] = h

	for _, shard := range b.Mirrored {
		l.mirrors[shard] = true
	}

	return m.Resumed, nil
}

// wait waits for a confirmation of leadership, which concurrent callers share.
func (l *leases) wait(ctx context.Context) error {
	done := make(chan error, 1)

	l.mu.Lock()

	if l.since == 0 {
		l.mu.Unlock()

		return segue.ErrNoLeader
	}

	l.waiting = append(l.waiting, done)
	first := !l.granter
	l.granter = true
	l.mu.Unlock()

	if first {
		l.grant(ctx)
	}

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("lease: %w", context.Cause(ctx))
	}
}

// grant collects waiters for grantEvery, and then confirms leadership once for all of them.
func (l *leases) grant(ctx context.Context) {
	clock.Pause(ctx, grantEvery)
	l.mu.Lock()
	batch := l.waiting
	l.waiting, l.granter = nil, false
	l.mu.Unlock()

	err := l.confirm(ctx)
	for _, done := range batch {
		done <- err
	}
}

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

// count returns the number of processes in a shard, from its owner's last report to this leader or the previous
// one, corrected by later log entries. So that no loss goes unreported, an uncounted shard counts as one process,
// unless the log shows that it was never used.
func (l *leases) count(shard segue.ShardID) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	if sabotage.Off(sabotage.Account) {
		return 0
	}

	return l.countOf(shard)
}

// countOf is count for a caller that holds l.mu.
func (l *leases) countOf(shard segue.ShardID) uint64 {
	c, heard := l.counts[shard]
	w := l.usage(shard)
	c.processes = w.Surviving(c.processes, c.owner, c.index)

	if w.Used && w.Index > c.index || w.Index == 0 && !heard && !w.Unused {
		return max(c.processes, 1)
	}

	return c.processes
}

// mirrored reports whether a shard should have a mirror, by its owner's last
// renewal; known is false if this leader did not hear the owner yet.
func (l *leases) mirrored(shard segue.ShardID) (should, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	should, known = l.mirrors[shard]

	return should, known
}

// countsNow returns the process counts of all reported shards.
func (l *leases) countsNow() []countBody {
	l.mu.Lock()
	defer l.mu.Unlock()

	counts := make([]countBody, 0, len(l.counts))
	for shard := range l.counts {
		counts = append(counts, countBody{Shard: shard, Processes: l.countOf(shard)})
	}

	return counts
}
