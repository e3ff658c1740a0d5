package cluster

import (
	"context"
	"maps"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/clock"
)

// leases is the leader's record of which members may serve, and until when. Other nodes do not maintain it.
type leases struct {
	now     clock.Clock
	length  int64
	confirm func(ctx context.Context) error     // see [Cluster.confirm]
	view    func(f func(t *ownership.Table))    // calls f with the table locked
	usage   func(shard segue.ShardID) fsm.Usage // returns what the local log shows about whether a shard has processes

	mu      sync.Mutex // guards the fields below
	since   int64      // when this node became the leader, 0 if it does not lead
	began   uint64     // all process counts reported to this leader are newer than this log index
	looked  int64      // when listen was last called
	open    int64      // listening time: a clock that omits this leader's own pauses; see listen
	resetAt int64      // listening time before which no silence counts; see resetSilence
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

	// index is the table's index at the last renewal. The process counts in the node's next renewal are therefore
	// newer than the entry at that index.
	index uint64
}

// keptBy is an incarnation's latest offer: the list of shards that it can resume from its disk.
type keptBy struct {
	by    segue.Incarnation
	offer succession.Offer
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
