package apitest

import (
	"context"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Leave implements [httpapi.AdminBackend].
func (b *Backend) Leave(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.member(ctx, "leave", node, func(m *admin.Member) {
		m.Draining = true
		m.Status = admin.StatusLeaving
		m.State = "leaving"
	})
}

// ForceLeave implements [httpapi.AdminBackend].
func (b *Backend) ForceLeave(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.member(ctx, "force-leave", node, func(m *admin.Member) { m.Status, m.State = admin.StatusFenced, "given_up" })
}

func (b *Backend) member(
	ctx context.Context, what string, node segue.NodeID, change func(m *admin.Member),
) (admin.Member, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "%s %s", what, node); err != nil {
		return admin.Member{}, err
	}

	for i := range b.c.Members {
		if b.c.Members[i].ID == node {
			change(&b.c.Members[i])

			return b.c.Members[i], nil
		}
	}

	return admin.Member{}, fmt.Errorf("no member %s: %w", node, segue.ErrNotFound)
}

// Members implements [httpapi.AdminBackend].
func (b *Backend) Members(context.Context) []admin.Member {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.step()

	return slices.Clone(b.c.Members)
}

// Drain implements [httpapi.AdminBackend].
func (b *Backend) Drain(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.member(ctx, "drain", node, func(m *admin.Member) { m.Draining = true })
}

// Undrain implements [httpapi.AdminBackend].
func (b *Backend) Undrain(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.member(ctx, "undrain", node, func(m *admin.Member) { m.Draining = false })
}
