package httpapi

import (
	"context"

	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) allowRelease(ctx context.Context, in *inbox[admin.AllowedRelease]) (admin.AllowedRelease, error) {
	release, err := a.overridden(ctx, in)
	if err != nil {
		return admin.AllowedRelease{}, err
	}

	return a.b.AllowRelease(ctx, release)
}

func (a *adminHandler) revokeRelease(ctx context.Context, in *inbox[admin.AllowedRelease]) (admin.AllowedRelease, error) {
	release, err := a.overridden(ctx, in)
	if err != nil {
		return admin.AllowedRelease{}, err
	}

	return a.b.RevokeRelease(ctx, release)
}

// overridden returns the release that a request about an override names.
func (a *adminHandler) overridden(ctx context.Context, in *inbox[admin.AllowedRelease]) (string, error) {
	var req admin.AllowedRelease
	if err := in.decode(&req); err != nil {
		return "", err
	}

	if req.Release == "" {
		return "", badRequest(`"release" is required: the release to allow or revoke`)
	}

	return a.release(ctx, req.Release), nil
}
