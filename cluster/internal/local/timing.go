package local

import (
	"context"
	"time"
)

const (
	// AskTimeout limits one control request.
	AskTimeout = 2 * time.Second
	// DutyTimeout limits one proposal of the leader.
	DutyTimeout = 5 * time.Second
	// RetryPause is the time between two tries to reach the leader.
	RetryPause = 50 * time.Millisecond
	// UrgentPause replaces longer pauses just after an election, when calls may be waiting for a takeover.
	UrgentPause = 5 * time.Millisecond

	// FenceCommits is the usual number of commits that end an incarnation: a note or a barrier, aborts, and the command itself.
	FenceCommits = 3
	// MaxDuties limits the concurrent proposals that concern one shard each.
	MaxDuties = 256

	leaderlessAfter = 5 * time.Second // time without a leader after which a stop assumes a lost quorum; exceeds an election
)

// WithCommits returns a context for an operation that takes at most timeout on fast disks, and waits for a number of
// commits in sequence.
func (n *Node) WithCommits(ctx context.Context, timeout time.Duration, commits int) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, timeout+time.Duration(commits)*n.DiskAllowance())
}

// ElectionLimit returns the time without a leader after which the quorum is presumably lost.
func (n *Node) ElectionLimit() time.Duration { return leaderlessAfter + n.DiskAllowance() }

// EagerPause returns the pause between polls for a step that usually takes a few round trips. The pause grows with
// the time since began, from 5 ms to most.
func EagerPause(began time.Time, most time.Duration) time.Duration {
	return min(max(time.Since(began)/4, 5*time.Millisecond), most)
}

// Wake signals a loop, unless a signal is pending.
func Wake(loop chan<- struct{}) {
	select {
	case loop <- struct{}{}:
	default:
	}
}
