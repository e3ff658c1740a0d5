package durable

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A queue holds the jobs that await a commit, which writes a group of them in one transaction. A snapshot is
// dropped as soon as a later one in the same group replaces it, so that a busy process costs one write for each
// commit.
type queue struct {
	jobs      []job
	size      int                   // sum of their weights
	snapshots map[segue.Address]int // index of a snapshot without chunks
	coverages map[segue.ShardID]int // index of a shard's coverage
	postponed []job                 // see [queue.postpone]

	ungathered bool // a deletion was postponed since the last attempt of [pendingWrites.gatherDeletions]
}

// removalBytes is about how much memory a transaction needs to delete a process.
const removalBytes = 256

// weight returns how many bytes a job counts towards maxGroupBytes. Deletions count too: the end of a bake period
// clears all shards at once, which would take too much memory in one transaction.
func (j *job) weight() int { return len(j.Data) + int(j.Removes)*removalBytes }

// idle reports whether no job is due.
func (q *queue) idle(now int64) bool {
	return len(q.jobs) == 0 && (len(q.postponed) == 0 || q.postponedFor(now) > 0)
}

func (q *queue) add(j *job) {
	if !j.hasShard() && len(q.postponed) > 0 {
		q.postpone(j)

		return
	}

	q.resume(j.queued, func(p *job) bool { return p.hasShard() && p.Home == j.Home })

	// Below the limit j joins the next group, and so is stored atomically with all jobs before it.
	if j.Op == handoff.WriteSnapshot && q.size < maxGroupBytes {
		q.replace(j)
	}

	if j.Op == handoff.WriteCoverage && j.Shard == j.Home && q.size < maxGroupBytes {
		q.replaceCoverage(j)
	}

	q.jobs, q.size = append(q.jobs, *j), q.size+j.weight()
}

func (q *queue) replaceCoverage(j *job) {
	if i, ok := q.coverages[j.Shard]; ok && q.jobs[i].token == j.token {
		q.jobs[i].dropped = true
	}

	if q.coverages == nil {
		q.coverages = map[segue.ShardID]int{}
	}

	q.coverages[j.Shard] = len(q.jobs)
}

func (q *queue) replace(j *job) {
	if i, ok := q.snapshots[j.Process]; ok {
		// With the same shard and token, the store accepts both snapshots or neither. If the old snapshot also
		// deletes the process's earlier updates and chunks (Trim), the new one must delete them too.
		if old := &q.jobs[i]; !old.dropped && old.Shard == j.Shard && old.token == j.token && (!old.Trim || (j.Trim && j.Session == 0)) {
			q.size -= len(old.Data)
			handoff.FreeRecord(old.Data)
			old.Data, old.dropped = nil, true
		}
	}

	if q.snapshots == nil {
		q.snapshots = map[segue.Address]int{}
	}

	if !j.Trim || j.Session == 0 {
		q.snapshots[j.Process] = len(q.jobs)
	}
}

// prepend queues jobs that clear shards before all other jobs. Their sizes are unknown, so each gets the weight of
// a full group. The boundaries of the later groups, on which dropping snapshots relies, thus do not shift.
func (q *queue) prepend(jobs []job) {
	for i := range jobs {
		jobs[i].Removes = maxGroupBytes / removalBytes
		q.size += jobs[i].weight()
	}

	q.jobs = slices.Insert(q.jobs, 0, jobs...)
	clear(q.snapshots)
	clear(q.coverages)
}

// take appends the next group of jobs to group. It never splits the writes of one [Writer.Submit].
func (q *queue) take(group []job, now int64) []job {
	first, n := len(group), 0

	for size := 0; n < len(q.jobs) && (size < maxGroupBytes || !q.jobs[n-1].last); n++ {
		if j := &q.jobs[n]; !j.dropped {
			group = append(group, *j)
			size = size + j.weight()
			q.size = q.size - j.weight()
		}
	}

	if n > 0 {
		group[first].queued = q.jobs[0].queued // for [Writer.Lag]
	}

	q.jobs = slices.Delete(q.jobs, 0, n)
	clear(q.snapshots)
	clear(q.coverages)

	return q.takePostponed(group, now)
}
