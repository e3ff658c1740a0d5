package apitest

import (
	"context"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Raft implements [httpapi.AdminBackend]. Only live members report a log position.
func (b *Backend) Raft(context.Context) (admin.Raft, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.raft(), nil
}

func (b *Backend) raft() admin.Raft {
	r := admin.Raft{Leader: b.c.Position.Leader, Term: b.c.Status.Term, Applied: b.c.Position.Index, Wanted: 3}

	for i, m := range b.c.Members {
		if m.Raft == admin.RaftNone {
			continue
		}

		s := admin.RaftServer{Node: m.Node, ID: m.ID, Role: m.Raft, Hosting: m.Hosting}
		if m.Raft != admin.RaftNonvoter {
			r.Voters++
		}

		if m.Status == admin.StatusAlive {
			s.Answers = true
			s.Applied = r.Applied - uint64(i)
			s.Term = r.Term
			s.Contact = int64(10 * i)
			s.Lag = uint64(i)
		}

		r.Servers = append(r.Servers, s)
	}

	return r
}

// TransferLeader implements [httpapi.AdminBackend].
func (b *Backend) TransferLeader(ctx context.Context, node segue.NodeID) (admin.Raft, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "transfer leadership to %s", node); err != nil {
		return admin.Raft{}, err
	}

	heir := -1

	for i, m := range b.c.Members {
		if m.Raft == admin.RaftVoter && (m.ID == node || node.IsZero()) {
			heir = i
		}
	}

	if heir < 0 {
		return admin.Raft{}, fmt.Errorf("node %s is not a voter: %w", node, segue.ErrRefused)
	}

	for i := range b.c.Members {
		if b.c.Members[i].Raft == admin.RaftLeader {
			b.c.Members[i].Raft = admin.RaftVoter
		}
	}

	b.c.Members[heir].Raft = admin.RaftLeader
	b.c.Position.Leader = b.c.Members[heir].Node

	return b.raft(), nil
}

// RemoveServer implements [httpapi.AdminBackend].
func (b *Backend) RemoveServer(ctx context.Context, node segue.NodeID) (admin.Raft, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "remove %s", node); err != nil {
		return admin.Raft{}, err
	}

	for i, m := range b.c.Members {
		switch {
		case m.ID != node:
		case m.Status != admin.StatusFenced:
			return admin.Raft{}, fmt.Errorf("%s was not given up: %w", m.Node, segue.ErrRefused)
		default:
			b.c.Members[i].Raft = admin.RaftNone
		}
	}

	return b.raft(), nil
}

// Recover implements [httpapi.AdminBackend]: the first voter that is alive becomes the leader.
func (b *Backend) Recover(ctx context.Context, req admin.RecoverRequest) (admin.Recovery, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "recover without %v, force %t", req.Lost, req.Force); err != nil {
		return admin.Recovery{}, err
	}

	raft := b.raft()
	r := admin.Recovery{
		Cluster:    b.c.Status.Cluster,
		Generation: b.c.Status.Generation,
		Term:       raft.Term,
		Index:      raft.Applied,
		Leader:     raft.Leader,
	}

	for _, s := range raft.Servers {
		if s.Role == admin.RaftNonvoter {
			continue
		}

		r.Voters = append(r.Voters, admin.RecoveryVoter{
			Node:    s.Node,
			ID:      s.ID,
			Lost:    slices.Contains(req.Lost, s.Node),
			Answers: s.Answers,
		})

		if r.Node == "" && s.Answers {
			r.Node = s.Node
		}
	}

	switch {
	case len(req.Lost) == 0:
	case r.Leader != "":
		return admin.Recovery{}, fmt.Errorf("the cluster has a leader: %w", segue.ErrRefused)
	default:
		r.Generation = r.Generation + 1
		r.Leader = r.Node
		r.Recovered = true
	}

	return r, nil
}
