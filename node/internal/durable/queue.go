package durable

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A queue holds the jobs that await a commit. A snapshot is dropped as soon as a later one of the
// same group replaces it, so that a busy process costs one write for each commit.
type queue struct {
	jobs      []job
	size      int                   // bytes of their data
	snapshots map[segue.Address]int // index of a snapshot that has no effect but its own key
}

func (q *queue) add(j *job) {
	// Below the limit j joins the next group, and so is stored atomically with all jobs before it.
	if j.Op == handoff.WriteSnapshot && q.size < maxGroupBytes {
		q.replace(j)
	}

	q.jobs, q.size = append(q.jobs, *j), q.size+len(j.Data)
}

func (q *queue) replace(j *job) {
	if i, ok := q.snapshots[j.Process]; ok {
		// With the same shard and token, the store fences both or neither.
		if old := &q.jobs[i]; !old.dropped && old.Shard == j.Shard && old.token == j.token {
			q.size -= len(old.Data)
			handoff.FreeRecord(old.Data)
			old.Data, old.dropped = nil, true
		}
	}

	if q.snapshots == nil {
		q.snapshots = map[segue.Address]int{}
	}

	if !j.Trim {
		q.snapshots[j.Process] = len(q.jobs)
	}
}

// prepend queues jobs without data before all others.
func (q *queue) prepend(jobs []job) {
	q.jobs = slices.Insert(q.jobs, 0, jobs...)
	clear(q.snapshots)
}

// take appends the next group. It ends with an event.
func (q *queue) take(group []job) []job {
	first, n := len(group), 0

	for size := 0; n < len(q.jobs) && (size < maxGroupBytes || !q.jobs[n-1].last); n++ {
		if j := &q.jobs[n]; !j.dropped {
			group, size, q.size = append(group, *j), size+len(j.Data), q.size-len(j.Data)
		}
	}

	if n > 0 {
		group[first].queued = q.jobs[0].queued // for [Writer.Lag]
	}

	q.jobs = slices.Delete(q.jobs, 0, n)
	clear(q.snapshots)

	return group
}
