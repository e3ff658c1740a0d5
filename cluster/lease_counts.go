package cluster

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/sabotage"
)

// count is a report of how many processes a shard has.
type count struct {
	processes uint64
	index     uint64            // the processes were counted after the log entry with this index
	owner     segue.Incarnation // the sender; 0 if the report went to an earlier leader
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

	if (w.Used && w.Index > c.index) || (w.Index == 0 && !heard && !w.Unused) {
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
