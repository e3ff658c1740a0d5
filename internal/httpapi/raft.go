package httpapi

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) raft(r *http.Request) (admin.Raft, error) {
	if err := noQuery(r); err != nil {
		return admin.Raft{}, err
	}

	v, err := a.b.Raft(r.Context())

	return normalizeRaft(v), err
}

func (a *adminHandler) transferLeader(ctx context.Context, in *inbox[admin.TransferRequest]) (admin.Raft, error) {
	var req admin.TransferRequest
	if err := in.decode(&req); err != nil {
		return admin.Raft{}, err
	}

	if req.To == "" {
		v, err := a.b.TransferLeader(ctx, segue.NodeID{})

		return normalizeRaft(v), err
	}

	return a.server(ctx, req.To, a.b.TransferLeader)
}

func (a *adminHandler) removeServer(ctx context.Context, in *inbox[none]) (admin.Raft, error) {
	if err := in.decode(&none{}); err != nil {
		return admin.Raft{}, err
	}

	return a.server(ctx, in.r.PathValue("node"), a.b.RemoveServer)
}

func (a *adminHandler) recoverQuorum(ctx context.Context, in *inbox[admin.RecoverRequest]) (admin.Recovery, error) {
	var req admin.RecoverRequest
	if err := in.decode(&req); err != nil {
		return admin.Recovery{}, err
	}

	v, err := a.b.Recover(ctx, req)
	v.Voters = list(v.Voters)

	return v, err
}

// server applies change to the Raft server with the given name or ID.
func (a *adminHandler) server(
	ctx context.Context, ref string, change func(ctx context.Context, node segue.NodeID) (admin.Raft, error),
) (admin.Raft, error) {
	before, err := a.b.Raft(ctx)
	if err != nil {
		return admin.Raft{}, err
	}

	for _, s := range before.Servers {
		if s.Node == ref || s.ID.String() == ref {
			v, err := change(ctx, s.ID)

			return normalizeRaft(v), err
		}
	}

	return admin.Raft{}, problem(segue.ErrNotFound.Code(), "no Raft node has the name or ID %q", ref)
}

// normalizeRaft returns r without null lists.
func normalizeRaft(r admin.Raft) admin.Raft {
	r.Servers = list(r.Servers)

	return r
}
