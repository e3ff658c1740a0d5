package api

import (
	"context"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Raft implements [httpapi.AdminBackend].
func (b *Backend) Raft(ctx context.Context) (admin.Raft, error) {
	servers, err := b.Cluster.Servers(ctx)
	if err != nil {
		return admin.Raft{}, err
	}

	leader, term, led := b.Cluster.SettledLeader()
	r := admin.Raft{Term: term, Wanted: b.Cluster.Wanted()}

	if led {
		r.Leader = b.Peers.NameOf(leader)
	}

	for _, v := range servers {
		s := admin.RaftServer{
			Node: b.Peers.NameOf(v.ID), ID: v.ID, Role: admin.RaftNonvoter, Answers: v.Answers, Applied: v.Applied, Term: v.Term,
			Contact: max(v.Contact.Milliseconds(), -1),
		}
		b.Cluster.Table(func(t *ownership.Table) {
			m, known := t.Members[v.ID]
			s.Hosting, s.Unknown = m.Hosting, !known
		})

		if v.ID == b.Cluster.ID() {
			s.Hosting, s.Unknown = len(b.Kinds) > 0, false
		}

		if v.Voter {
			r.Voters++
			s.Role = admin.RaftVoter
		}

		if led && v.ID == leader {
			s.Role = admin.RaftLeader
		}

		r.Applied = max(r.Applied, v.Applied)
		r.Servers = append(r.Servers, s)
	}

	for i := range r.Servers {
		if s := &r.Servers[i]; s.Answers {
			s.Lag = r.Applied - s.Applied
		}
	}

	b.Cluster.Table(func(t *ownership.Table) {
		if !t.Formed() { // the wanted number of voters is in the log, which this node has not received yet
			r.Wanted = r.Voters
		}
	})

	slices.SortFunc(r.Servers, func(a, b admin.RaftServer) int { return strings.Compare(a.Node, b.Node) })

	return r, nil
}

// TransferLeader implements [httpapi.AdminBackend].
func (b *Backend) TransferLeader(ctx context.Context, to segue.NodeID) (admin.Raft, error) {
	if err := b.Cluster.TransferLeader(ctx, to); err != nil {
		return admin.Raft{}, err
	}

	return b.Raft(ctx)
}

// RemoveServer implements [httpapi.AdminBackend].
func (b *Backend) RemoveServer(ctx context.Context, node segue.NodeID) (admin.Raft, error) {
	if err := b.Cluster.RemoveServer(ctx, node); err != nil {
		return admin.Raft{}, err
	}

	return b.Raft(ctx)
}

// Recover implements [httpapi.AdminBackend].
func (b *Backend) Recover(ctx context.Context, req admin.RecoverRequest) (admin.Recovery, error) {
	plan, err := b.Cluster.Recover(ctx, req.Lost, req.Force)
	if err != nil {
		return admin.Recovery{}, err
	}

	r := admin.Recovery{
		Cluster: plan.Cluster, Generation: plan.Generation, Node: plan.Base, Term: plan.Last.Term, Index: plan.Last.Index,
		Leader: plan.Leader, Recovered: plan.Recovered,
	}

	for _, v := range plan.Voters {
		r.Voters = append(r.Voters, admin.RecoveryVoter{Node: v.Name, ID: v.ID, Lost: v.Lost, Answers: v.Answers})
	}

	return r, nil
}
