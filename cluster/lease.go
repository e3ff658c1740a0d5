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
	renewEvery = 500 * time.Millisecond // between two renewals of a lease
	leaseEvery = 50 * time.Millisecond  // between two requests for one that is not granted
	grantEvery = 50 * time.Millisecond  // within which renewals wait for one proof that this node leads
	maxDeaf    = 2 * renewEvery         // that a leader counts as silence of others, if it was late to listen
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
		if !c.renew(ctx) || !c.Leased() { // a new leader hands over to nobody whom it has not heard
			wait = leaseEvery
		}

		if !clock.Pause(ctx, wait) {
			return
		}
	}
}

// renew reports whether the leader has granted what this node may use by now.
func (c *Cluster) renew(ctx context.Context) bool {
	inc := segue.Incarnation(c.inc.Load())
	changed := c.raft.LeaderChanged()
	leader, ok := c.raft.Leader()

	if inc == 0 || !ok {
		return false
	}

	grant := told{}
	c.machine.View(func(t *ownership.Table) { grant.index = t.Index })

	body := c.renewal(ctx)

	// The lease counts from here: what the leader hears is later.
	sent := c.cfg.Clock()

	ctx, cancel := context.WithTimeout(ctx, c.cfg.Lease/2)
	defer cancel()

	if leader == c.id { // it may wait for its disk, and another one lead meanwhile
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

	c.told.Store(&grant)

	if c.delivered.Load() < grant.After {
		return false // the data plane does not know yet what this node has lost
	}

	had := c.Leased()
	if without, before := c.Unleased(); before {
		c.unleased.Add(int64(without)) // first: who sees the new lease sees that, too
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

// used returns for how much of a lease its holder uses it: not in the last tenth, by
// which two clocks may differ.
func used(length int64) int64 { return length * 9 / 10 }

// leases is the leader's knowledge of who may serve until when. It is empty on
// other nodes.
type leases struct {
	now     clock.Clock
	length  int64
	confirm func(ctx context.Context) error     // see [Cluster.confirm]
	view    func(f func(t *ownership.Table))    // calls f with the table, which stays as it is meanwhile
	usage   func(shard segue.ShardID) fsm.Usage // that of the machine of this node

	mu      sync.Mutex // guards the fields below
	since   int64      // this node leads since then, 0 if it does not
	began   uint64     // index of an entry that is older than all that this leader hears
	looked  int64      // the last look at who is silent
	open    int64      // how long this leader has listened, see listen
	deaf    int64      // likewise, when it heard too few voters last
	held    map[segue.NodeID]lease
	certain map[segue.NodeID]segue.Incarnation // dead beyond doubt
	kept    map[segue.NodeID]keptBy            // by everybody who was heard
	twins   map[segue.NodeID]twin              // that asked to join; one per member
	waiting []chan error
	counts  map[segue.ShardID]count
	mirrors map[segue.ShardID]bool // which should have one, by everybody who was heard
	granter bool
}

// lease is what the leader knows of an incarnation since it joined or resumed: when
// it was heard last, or seen first if it was never heard. Only who was heard has a
// lease.
type lease struct {
	inc     segue.Incarnation
	resumed uint64
	heard   int64
	open    int64 // how long the leader had listened then
	runs    bool  // from heard on, for the length of a lease
	over    bool  // it is not renewed: the node is to be suspended or fenced
	back    bool  // the node was heard while it was suspended

	// index is that of the table when the node was heard last. What it says next, it
	// says after that entry.
	index uint64
}

// keptBy is the last offer of an incarnation.
type keptBy struct {
	by    segue.Incarnation
	offer succession.Offer
}

// count is a report of how many processes a shard has.
type count struct {
	processes uint64
	index     uint64            // of an entry that is older than the report
	owner     segue.Incarnation // that sent it; 0 if it went to an earlier leader
}

// told is what this node heard from the leader with its last lease.
type told struct {
	grantBody

	index uint64 // up to which this node had applied the log when it asked
}

func newLeases(
	cfg *Config, confirm func(context.Context) error, view func(func(*ownership.Table)), usage func(segue.ShardID) fsm.Usage,
) *leases {
	return &leases{now: cfg.Clock, length: int64(cfg.Lease), confirm: confirm, view: view, usage: usage}
}

// of returns what is known of a member; it begins with now. The lock is held.
func (l *leases) of(m *ownership.Member) lease {
	h, known := l.held[m.Node]
	if !known || h.inc != m.Inc || h.resumed != m.Resumed {
		h = lease{inc: m.Inc, resumed: m.Resumed, heard: l.now(), open: l.listen(), index: max(l.began, uint64(m.Inc))}
		l.held[m.Node] = h
	}

	return h
}

// forget forgets the nodes that are no members any more: a leader may lead for a year.
// The table stays as it is meanwhile.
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

// lead begins the leadership of this node, which knows of no lease yet. It has
// heard from the former leader how many processes there are.
func (l *leases) lead(heard *told) {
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
	l.began, l.deaf = 0, 0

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

// resign ends it.
func (l *leases) resign() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.since = 0
}

// renew grants a lease, which the node may use when its own log has reached the
// index that it returns. It returns after it was proved, later than the call, that
// this node leads and knows who was fenced.
func (l *leases) renew(ctx context.Context, from segue.NodeID, b *renewBody) (after uint64, err error) {
	if b.Node != from {
		return 0, fmt.Errorf("node %s tried to renew the lease of node %s: %w", from, b.Node, segue.ErrBadRequest)
	}

	if err := l.wait(ctx); err != nil {
		return 0, err
	}

	// The table stays as it is until the lease is noted: nobody is suspended or
	// fenced between the look and the grant.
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
			continue // it does not know yet that the shard has another owner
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

// wait waits for one proof together with everybody who asks meanwhile.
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

// grant gets the proof for everybody who waits now.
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

// listen returns how long this leader has listened. While its machine slept, or its
// process was stopped, it could hear nobody, and perhaps nobody could speak: that
// time is not held against them. The lock is held.
func (l *leases) listen() int64 {
	now := l.now()
	l.open += min(now-l.looked, int64(maxDeaf))
	l.looked = now

	return l.open
}

// certify notes that an incarnation is dead beyond doubt.
func (l *leases) certify(node segue.NodeID, inc segue.Incarnation) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return segue.ErrNoLeader
	}

	l.certain[node] = inc

	return nil
}

// expired reports whether a member may be fenced: its lease has run out for so
// long that it is given up, or its death is certain. Who was never heard has as
// long from the first look on: it may have joined just now, or have its lease
// from a former leader.
func (l *leases) expired(m *ownership.Member, after time.Duration) (reason string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return "", false
	}

	h := l.of(m)
	silent := time.Duration(l.listen() - max(h.open, l.deaf))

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

	h.over, h.runs = true, false // it may ask for a lease while the entry is on its way
	l.held[m.Node] = h

	return reason, true
}

// silent returns for how long a member was not heard, or since when it was seen
// first; false if it was neither yet.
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

// count returns the processes of a shard by its owner's last renewal, with this
// leader or the one before, and by what the log has said since. One stands for what
// nobody has counted yet, unless the log shows that the shard never held anything: a
// loss must not be silent.
func (l *leases) count(shard segue.ShardID) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()

	if sabotage.Off(sabotage.Account) {
		return 0
	}

	return l.countOf(shard)
}

// countOf is count. The lock is held.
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

// countsNow returns those of all shards that were heard of.
func (l *leases) countsNow() []countBody {
	l.mu.Lock()
	defer l.mu.Unlock()

	counts := make([]countBody, 0, len(l.counts))
	for shard := range l.counts {
		counts = append(counts, countBody{Shard: shard, Processes: l.countOf(shard)})
	}

	return counts
}
