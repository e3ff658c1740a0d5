package httpapi

import (
	"context"

	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) allowRelease(ctx context.Context, in *inbox[admin.AllowedRelease]) (admin.AllowedRelease, error) {
	var req admin.AllowedRelease
	if err := in.decode(&req); err != nil {
		return admin.AllowedRelease{}, err
	}

	if req.Release == "" {
		return admin.AllowedRelease{}, badRequest(`"release" is required: the release to allow`)
	}

	return a.b.AllowRelease(ctx, a.release(ctx, req.Release))
}
