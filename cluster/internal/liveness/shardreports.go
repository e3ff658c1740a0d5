package liveness

import (
	"maps"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// reports holds what the members tell the leader about their shards when they renew their leases.
type reports struct {
	usage func(shard segue.ShardID) fsm.Usage // returns what the local log shows about whether a shard has processes

	mu      sync.Mutex // guards the fields below
	began   uint64     // all process counts reported to this leader are newer than this log index
	latest  map[segue.NodeID]memberReport
	counts  map[segue.ShardID]count
	mirrors map[segue.ShardID]bool // whether each shard should have a mirror, according to its owner
}

// A memberReport describes the latest renewal of an incarnation.
type memberReport struct {
	inc     segue.Incarnation
	resumed uint64
	index   uint64           // the table's index at the renewal; the counts in the next renewal are newer
	offer   succession.Offer // the shards that the node can resume from its disk
}

// count is a report of how many processes a shard has.
type count struct {
	processes uint64
	index     uint64            // the processes were counted after the log entry with this index
	owner     segue.Incarnation // the sender; 0 if the report went to an earlier leader
}

// reset begins a leadership with the process counts of the former leader's last grant, which may be nil.
func (r *reports) reset(last *local.Grant) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.began = 0
	r.latest = map[segue.NodeID]memberReport{}
	r.counts = map[segue.ShardID]count{}
	r.mirrors = map[segue.ShardID]bool{}

	if last == nil {
		return
	}

	r.began = last.Index

	for _, c := range last.Shards {
		r.counts[c.Shard] = count{c.Processes, last.Index, 0}
	}
}

// record stores the report in a renewal if grant succeeds. A reader that sees the lease also sees the report.
func (r *reports) record(t *ownership.Table, b *request.RenewBody, grant func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if err := grant(); err != nil {
		return err
	}

	resumed := t.Members[b.Node].Resumed

	countedAfter := max(r.began, uint64(b.Inc))
	if last := r.latest[b.Node]; last.inc == b.Inc && last.resumed == resumed {
		countedAfter = last.index
	}

	r.latest[b.Node] = memberReport{inc: b.Inc, resumed: resumed, index: t.Index, offer: succession.Offer{Inc: b.KeptInc, Shards: b.Kept}}

	for _, c := range b.Counts {
		s := t.At(c.Shard)
		if s == nil || s.Owner != b.Node {
			continue // the sender does not know yet that the shard has another owner
		}

		r.counts[c.Shard] = count{c.Processes, countedAfter, b.Inc}

		// A restarted node also counts the shards that it has not restored yet, without knowing their kinds.
		if s.OwnerInc == b.Inc && !slices.Contains(b.Kept, c.Shard) {
			r.mirrors[c.Shard] = false
		}
	}

	for _, shard := range b.Mirrored {
		r.mirrors[shard] = true
	}

	return nil
}

// forget drops the reports of former members.
func (r *reports) forget(t *ownership.Table) {
	r.mu.Lock()
	defer r.mu.Unlock()

	maps.DeleteFunc(r.latest, func(id segue.NodeID, _ memberReport) bool { return t.Members[id].Node.IsZero() })
}

// offer returns a member's latest offer of stored shards, and false if it has not renewed with this leader.
func (r *reports) offer(m *ownership.Member) (succession.Offer, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if last := r.latest[m.Node]; last.inc == m.Inc {
		return last.offer, true
	}

	return succession.Offer{}, false
}

// Count returns the number of processes in a shard, from its owner's last report to this leader or the previous
// one, corrected by later log entries. So that no loss goes unreported, an uncounted shard counts as one process,
// unless the log shows that it was never used.
func (r *reports) Count(shard segue.ShardID) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()

	if sabotage.Off(sabotage.Account) {
		return 0
	}

	return r.countOf(shard)
}

// countOf is count for a caller that holds r.mu.
func (r *reports) countOf(shard segue.ShardID) uint64 {
	c, heard := r.counts[shard]
	w := r.usage(shard)
	c.processes = w.Surviving(c.processes, c.owner, c.index)

	if (w.Used && w.Index > c.index) || (w.Index == 0 && !heard && !w.Unused) {
		return max(c.processes, 1)
	}

	return c.processes
}

// Mirrored reports whether a shard should have a mirror, by its owner's last
// renewal; known is false if this leader did not hear the owner yet.
func (r *reports) Mirrored(shard segue.ShardID) (should, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	should, known = r.mirrors[shard]

	return should, known
}

// countsNow returns the process counts of all reported shards.
func (r *reports) countsNow() []request.CountBody {
	r.mu.Lock()
	defer r.mu.Unlock()

	counts := make([]request.CountBody, 0, len(r.counts))
	for shard := range r.counts {
		counts = append(counts, request.CountBody{Shard: shard, Processes: r.countOf(shard)})
	}

	return counts
}
