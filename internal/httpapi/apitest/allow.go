package apitest

import (
	"context"

	"github.com/segue-cluster/segue/admin"
)

// AllowRelease implements [httpapi.AdminBackend].
func (b *Backend) AllowRelease(ctx context.Context, release string) (admin.AllowedRelease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return admin.AllowedRelease{Release: release}, b.call(ctx, "allow-release %s", release)
}

// RevokeRelease implements [httpapi.AdminBackend].
func (b *Backend) RevokeRelease(ctx context.Context, release string) (admin.AllowedRelease, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return admin.AllowedRelease{Release: release}, b.call(ctx, "revoke-release %s", release)
}
