package durable

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A node may give up most of its shards at once. If writes waited behind those deletions, they would exceed the lag
// that async durability permits, and their owners would drop this node as a mirror. The deletions would also compete with the moves
// that cause them, although a node that gives up all shards can drop the store's whole file instead.

// Deletions begin once no further one has been added for deleteAfter, or the first has waited for deleteWithin.
const deleteAfter, deleteWithin = 3 * time.Second, 30 * time.Second

// mayPostpone reports whether a submission only deletes a copy that this node has given up.
func (pw *pendingWrites) mayPostpone(writes []handoff.Write) bool {
	return len(writes) == 1 && writes[0].Op == handoff.WriteClear && writes[0].Proof.Valid() && !pw.shared()
}

// postpone queues a job that the jobs of other home shards may overtake. A flush does not overtake it, and is postponed too.
func (q *queue) postpone(j *job) {
	q.postponed, q.ungathered = append(q.postponed, *j), q.ungathered || j.hasShard()
}

// postponedFor returns how long the first postponed job may still wait, at a time of the node's clock.
func (q *queue) postponedFor(now int64) time.Duration {
	if len(q.postponed) == 0 || q.flushes() {
		return 0
	}

	first, last := q.postponed[0].queued, q.postponed[len(q.postponed)-1].queued

	return max(min(deleteWithin-time.Duration(now-first), deleteAfter-time.Duration(now-last)), 0)
}

// resume moves the selected postponed jobs to the end of the queue.
func (q *queue) resume(now int64, selects func(*job) bool) {
	for i := 0; i < len(q.postponed); {
		j := &q.postponed[i]
		if !selects(j) {
			i++

			continue
		}

		j.queued = now // its wait is no lag
		q.jobs, q.size = append(q.jobs, *j), q.size+j.weight()
		q.postponed = slices.Delete(q.postponed, i, i+1)
	}
}

func (q *queue) resumeAll(now int64) { q.resume(now, func(*job) bool { return true }) }

// takePostponed appends the oldest postponed job to group if it is due, unless it must follow jobs that are still in the queue. While a
// flush waits, it fills the group with further ones.
func (q *queue) takePostponed(group []job, now int64) []job {
	for size := 0; len(q.postponed) > 0 && q.postponedFor(now) == 0 && size < maxGroupBytes; {
		first := q.postponed[0]
		first.queued = now

		switch {
		case !first.hasShard() && len(q.jobs) > 0:
			q.jobs = append(q.jobs, first)
		case slices.ContainsFunc(q.jobs, func(j job) bool { return j.Home == first.Home }):
			return group
		default:
			group, size = append(group, first), size+first.weight()
		}

		q.postponed = slices.Delete(q.postponed, 0, 1)
		if !q.flushes() {
			break
		}
	}

	return group
}

// flushes reports whether a flush waits for postponed deletions.
func (q *queue) flushes() bool {
	return slices.ContainsFunc(q.postponed, func(j job) bool { return !j.hasShard() })
}

// gatherDeletions lets one commit make all deletions that are due, if they leave the embedded store nearly empty.
func (pw *pendingWrites) gatherDeletions(ctx context.Context, stopping bool) {
	var (
		shards  []segue.ShardID
		removes uint32
	)

	pw.mu.Lock()
	if pw.queue.ungathered && (stopping || pw.queue.postponedFor(pw.Lifecycle.Clock()) == 0) {
		pw.queue.ungathered = false

		for i := range pw.queue.postponed {
			if j := &pw.queue.postponed[i]; j.hasShard() {
				shards, removes = append(shards, j.Home), removes+j.Removes
			}
		}
	}
	pw.mu.Unlock()

	if removes == 0 || pw.file() == nil || !pw.file().HoldsLittleBesides(ctx, shards) {
		return
	}

	pw.mu.Lock()
	defer pw.mu.Unlock()

	pw.urgent = true
	pw.queue.resume(pw.Lifecycle.Clock(), func(j *job) bool {
		j.empties = j.hasShard() && slices.Contains(shards, j.Home)
		if j.empties {
			j.Removes = 0 // so that they form one group
		}

		return j.empties
	})
}
