package apitest

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Cookies implements [httpapi.AdminBackend].
func (b *Backend) Cookies(context.Context) admin.Cookies {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.c.Cookies
}

// RotateCookie implements [httpapi.AdminBackend]. It only applies the next edit queued with [Backend.Play], by which a
// test supplies the result.
func (b *Backend) RotateCookie(ctx context.Context, without []segue.NodeID) (admin.Cookies, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "rotate cookie without %d nodes", len(without)); err != nil {
		return admin.Cookies{}, err
	}

	b.step()

	return b.c.Cookies, nil
}
