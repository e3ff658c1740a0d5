package httpapi

import (
	"context"

	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) acceptLosses(ctx context.Context, in *inbox[admin.AcceptRequest]) (admin.Accepted, error) {
	var req admin.AcceptRequest
	if err := in.decode(&req); err != nil {
		return admin.Accepted{}, err
	}

	fill(&req.Actor, new(string))

	switch {
	case req.All == (len(req.Shards) > 0):
		return admin.Accepted{}, badRequest(`list the shards in "shards", or set "all"`)
	case req.Seen == 0:
		return admin.Accepted{}, badRequest(`"seen" is required: the "index" of the newest loss that you have reviewed`)
	}

	if err := checkTexts(req.Actor, req.Reason); err != nil {
		return admin.Accepted{}, err
	}

	done, err := a.b.AcceptLosses(ctx, req)
	done.Shards = list(done.Shards)

	return done, err
}
