package local

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// The times of writes to the Raft log.
const (
	SlowWrite    = 100 * time.Millisecond // the fixed timeouts cover faster writes to the Raft log
	slowestWrite = 10 * time.Second       // slower writes extend no timeout further

	// The most writes between a proposal and its effect on a follower. The leader and the follower
	// each write the entry, and may be busy with another write when they get it and when it commits.
	writesPerCommit = 6
	// MaxAllowance is the most that slow disks add to the timeout of a commit.
	MaxAllowance = writesPerCommit * slowestWrite

	remeasureEvery = 2 * time.Second // interval between checks whether a slow disk has recovered
)

// Disks tracks how long writes to the Raft log take in the cluster. The leader collects the times with its polls,
// and passes the longest on with its leases and its status.
type Disks struct {
	store   *consensus.Store
	Slowest atomic.Int64 // in milliseconds, as the leader last reported it

	Polled atomic.Pointer[map[segue.NodeID]int64] // on the leader, the times that the last polls have collected
}

// DiskAllowance returns the time that slow disks may currently add to a change of the table, or 0 while all are fast.
// Add it to every timeout that covers such a change.
func (n *Node) DiskAllowance() time.Duration {
	return AllowanceFor(max(n.Disks.Own(), time.Duration(n.Disks.Slowest.Load())*time.Millisecond))
}

// AllowanceFor returns the disk allowance for writes of a duration.
func AllowanceFor(write time.Duration) time.Duration {
	if write < SlowWrite {
		return 0
	}

	return min(writesPerCommit*write, MaxAllowance)
}

// Own returns the duration of this node's writes, including a pending one.
func (d *Disks) Own() time.Duration { return max(d.store.WriteTime()) }

// SlowestBesides returns, on the leader, the longest write of any node but one.
func (d *Disks) SlowestBesides(node segue.NodeID) time.Duration {
	slowest := d.Own()

	if polled := d.Polled.Load(); polled != nil {
		for id, ms := range *polled {
			if id != node {
				slowest = max(slowest, time.Duration(ms)*time.Millisecond)
			}
		}
	}

	return slowest
}

// Reported returns the duration of this node's completed writes in milliseconds, or 0 if it has stalled: peers
// should not wait longer for a disk that makes no progress.
func (d *Disks) Reported() int64 {
	if d.Stalled() {
		return 0
	}

	recent, _ := d.store.WriteTime()

	return recent.Milliseconds()
}

// Stalled reports whether a pending write takes far longer than the earlier ones.
func (d *Disks) Stalled() bool {
	recent, pending := d.store.WriteTime()

	return pending > consensus.StallLimit+writesPerCommit*recent
}

// remeasure probes a slow disk until ctx is done, because an idle cluster would not notice its recovery.
func (d *Disks) remeasure(ctx context.Context) {
	for d.store.Durable() && clock.Pause(ctx, remeasureEvery) {
		if recent, pending := d.store.WriteTime(); recent >= SlowWrite && pending == 0 {
			_, _ = d.store.Probe(ctx) // the store itself reports a failure
		}
	}
}

// serveProbe handles [request.OpProbeDisk].
func (d *Disks) serveProbe(ctx context.Context, _ segue.NodeID, _ *struct{}) (*request.DiskBody, error) {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()

	took, err := d.store.Probe(ctx)

	return &request.DiskBody{Write: took.Milliseconds()}, err
}

// probeDisk returns how long a write takes on another node.
func (n *Node) probeDisk(ctx context.Context, id segue.NodeID) (time.Duration, error) {
	b, err := request.OpProbeDisk.Ask(ctx, n, id, &struct{}{})

	return time.Duration(b.Write) * time.Millisecond, err
}
