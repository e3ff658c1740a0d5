package durable

import (
	"slices"

	"github.com/segue-cluster/segue/handoff"
)

// A node may give up most of its shards at once. If writes waited behind those deletions, they would exceed the lag
// that async durability permits, and their owners would drop this node as a mirror.

// mayPostpone reports whether a submission only deletes a copy that this node has given up.
func (w *Writer) mayPostpone(writes []handoff.Write) bool {
	return len(writes) == 1 && writes[0].Op == handoff.WriteClear && writes[0].Proof.Valid() && !w.shared()
}

// postpone queues a job that the jobs of other home shards may overtake. A flush does not overtake it.
func (q *queue) postpone(j *job) { q.postponed = append(q.postponed, *j) }

// resume moves the selected postponed jobs to the end of the queue.
func (q *queue) resume(selects func(*job) bool) {
	for i := 0; i < len(q.postponed); {
		j := &q.postponed[i]
		if !selects(j) {
			i++

			continue
		}

		q.jobs, q.size = append(q.jobs, *j), q.size+j.weight()
		q.postponed = slices.Delete(q.postponed, i, i+1)
	}
}

func (q *queue) resumeAll() { q.resume(func(*job) bool { return true }) }

// takePostponed appends the oldest postponed job to group, unless its shard still has earlier jobs in the queue.
func (q *queue) takePostponed(group []job) []job {
	if len(q.postponed) == 0 || slices.ContainsFunc(q.jobs, func(j job) bool { return j.Home == q.postponed[0].Home }) {
		return group
	}

	group = append(group, q.postponed[0])
	q.postponed = slices.Delete(q.postponed, 0, 1)

	return group
}
