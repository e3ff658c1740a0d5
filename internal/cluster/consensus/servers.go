package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
)

// A Server is a node in the Raft configuration.
type Server struct {
	ID segue.NodeID

	// Voter nodes elect the leader and make the majority that commits. The
	// others only receive the log.
	Voter bool
}

// Servers returns the configuration that this node has applied, in order, and the index of its
// entry. After a restart, it is the stored one until the node has caught up. Index 0 means
// that the node has neither been bootstrapped nor joined.
func (r *Raft) Servers() ([]Server, uint64, error) { return r.fsm.parsed() }

func (f *fsm) parsed() ([]Server, uint64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.parseErr != nil {
		return nil, 0, fmt.Errorf("configuration at index %d: %w: %w", f.configIndex, segue.ErrInternal, f.parseErr)
	}

	return slices.Clone(f.known), f.configIndex, nil
}

func parse(list []raft.Server) ([]Server, error) {
	servers := make([]Server, 0, len(list))

	for _, s := range list {
		id, err := segue.ParseNodeID(string(s.ID))
		if err != nil {
			return nil, err
		}

		servers = append(servers, Server{ID: id, Voter: s.Suffrage == raft.Voter})
	}

	return servers, nil
}

// AddNonvoter adds a node to the configuration without a vote. It does nothing for an existing
// server. It requires the leader, and its outcomes are those of Propose.
func (r *Raft) AddNonvoter(ctx context.Context, id segue.NodeID) error {
	return r.add(ctx, id, func() bool { return true })
}

// AddStandby is [Raft.AddNonvoter], but does nothing if there are already limit nonvoters.
// A node that is left out follows the log with [Raft.Pull].
func (r *Raft) AddStandby(ctx context.Context, id segue.NodeID, limit int) error {
	vacant := func() bool {
		servers, _, err := r.Servers()

		return err != nil || len(slices.DeleteFunc(servers, func(s Server) bool { return s.Voter })) < limit
	}
	if !vacant() {
		return nil
	}

	return r.add(ctx, id, vacant)
}

func (r *Raft) add(ctx context.Context, id segue.NodeID, vacant func() bool) error {
	return r.change(ctx, "add", id, func(role role, _ int) (request, error) {
		if role != absent || !vacant() {
			return nil, nil // nothing to do
		}

		return func(node *raft.Raft, prev uint64, enqueue time.Duration) raft.IndexFuture {
			return node.AddNonvoter(serverID(id), address(id), prev, enqueue)
		}, nil
	})
}

// Promote makes a nonvoter a voter. It does nothing for a voter, and returns
// [segue.ErrRefused] for a node outside the configuration. It requires the leader, and its
// outcomes are those of Propose.
//
// It does not check that the node is alive. Going from one voter to two succeeds even if the
// node is gone, and the cluster then loses its quorum. Verify first, outside Raft, that the
// node has the log.
func (r *Raft) Promote(ctx context.Context, id segue.NodeID) error {
	return r.change(ctx, "promote", id, func(role role, _ int) (request, error) {
		switch role {
		case absent:
			return nil, fmt.Errorf("it is not in the configuration; add it as a nonvoter first: %w", segue.ErrRefused)
		case voter:
			return nil, nil // nothing to do
		case nonvoter:
		}

		return func(node *raft.Raft, prev uint64, enqueue time.Duration) raft.IndexFuture {
			return node.AddVoter(serverID(id), address(id), prev, enqueue)
		}, nil
	})
}

// Remove removes a node from the configuration, if it is in it. It returns [segue.ErrRefused]
// for the last voter, and for this node, whose removal would leave no leader for up to three
// heartbeats; transfer leadership first. It requires the leader, and its outcomes are those of
// Propose.
//
// With two voters, the leader can remove the other after its death, because the new configuration needs only the
// leader's vote. It must do so within [Timing].LeaderLease, after which it steps down.
func (r *Raft) Remove(ctx context.Context, id segue.NodeID) error {
	return r.change(ctx, "remove", id, func(role role, voters int) (request, error) {
		switch {
		case role == absent:
			return nil, nil // nothing to do
		case role == voter && voters == 1:
			return nil, fmt.Errorf("it is the last voter: %w", segue.ErrRefused)
		case id == r.self:
			return nil, fmt.Errorf("it is the leader; transfer leadership first: %w", segue.ErrRefused)
		}

		return func(node *raft.Raft, prev uint64, enqueue time.Duration) raft.IndexFuture {
			return node.RemoveServer(serverID(id), prev, enqueue)
		}, nil
	})
}
