package consensus

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// electSole starts an election immediately if this node is the only voter. Raft would first wait one to two
// timeouts for a heartbeat that no other node can send.
func electSole(node *raft.Raft, self raft.ServerID) error {
	if voters := votersOf(node); len(voters) != 1 || voters[0].ID != self {
		return nil
	}

	return elect(node)
}

// votersOf returns the voters in the node's latest configuration. It never blocks.
func votersOf(node *raft.Raft) []raft.Server {
	return slices.DeleteFunc(slices.Clone(node.GetConfiguration().Configuration().Servers), func(s raft.Server) bool {
		return s.Suffrage != raft.Voter
	})
}

// elect makes a follower without a leader start an election now. Raft does so when its heartbeat timeout is
// shortened, so elect raises the timeout and then restores it.
func elect(node *raft.Raft) error {
	timeouts := node.ReloadableConfig()

	longer := timeouts
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++ // must be at least the heartbeat timeout

	if err := errors.Join(node.ReloadConfig(longer), node.ReloadConfig(timeouts)); err != nil {
		return fmt.Errorf("ask for votes: %w", err)
	}

	return nil
}

// restartElectionTimer restarts a candidate's timeout, and sets it and that of leadership transfers to the configured value
// plus extra. Raft restarts the timer only if [elect] wakes it and the value has changed, so each call adds another few nanoseconds.
func (r *Raft) restartElectionTimer(extra time.Duration) {
	node := r.current()
	if node == nil {
		return
	}

	r.retiming.Lock()
	defer r.retiming.Unlock()

	timeouts := node.ReloadableConfig()
	timeouts.ElectionTimeout = r.cfg.Timing.Election + extra + (timeouts.ElectionTimeout-r.cfg.Timing.Election+2)%time.Microsecond

	err := node.ReloadConfig(timeouts)
	if err == nil && node.State() == raft.Candidate {
		err = elect(node)
	}

	if err != nil {
		r.cfg.Logger.Warn("failed to change the election timeout", "error", err)
	}
}
