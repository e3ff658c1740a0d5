package cluster

import (
	"context"
	"time"
)

const (
	// askTimeout limits one control request.
	askTimeout = 2 * time.Second
	// dutyTimeout limits one proposal of the leader.
	dutyTimeout = 5 * time.Second
	// retryPause is the time between two tries to reach the leader.
	retryPause = 50 * time.Millisecond
	// urgentPause replaces longer pauses just after an election, when calls may be waiting for a takeover.
	urgentPause = 5 * time.Millisecond

	// fenceCommits is the usual number of commits that end an incarnation: a note or a barrier, aborts, and the command itself.
	fenceCommits = 3
	// maxDuties limits the concurrent proposals that concern one shard each.
	maxDuties = 256

	leaderlessAfter = 5 * time.Second // time without a leader after which a stop assumes a lost quorum; exceeds an election
)

// withCommits returns a context for an operation that takes at most timeout on fast disks, and waits for a number of
// commits in sequence.
func (c *Cluster) withCommits(ctx context.Context, timeout time.Duration, commits int) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, timeout+time.Duration(commits)*c.DiskAllowance())
}

// electionLimit returns the time without a leader after which the quorum is presumably lost.
func (c *Cluster) electionLimit() time.Duration { return leaderlessAfter + c.DiskAllowance() }

// eagerPause returns the pause between polls for a step that usually takes a few round trips. The pause grows with
// the time since began, from 5 ms to most.
func eagerPause(began time.Time, most time.Duration) time.Duration {
	return min(max(time.Since(began)/4, 5*time.Millisecond), most)
}

func wake(loop chan<- struct{}) {
	select {
	case loop <- struct{}{}:
	default:
	}
}
