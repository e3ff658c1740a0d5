package apitest

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Capture implements [httpapi.AdminBackend]. The only kind is campaign, whose state has just a currency. The keys
// "poisoned" and "none" yield errors.
func (b *Backend) Capture(ctx context.Context, process segue.Address) (admin.Capture, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "capture %s", process); err != nil {
		return admin.Capture{}, err
	}

	switch process.Key {
	case "poisoned":
		return admin.Capture{}, fmt.Errorf("%s: %w", process, segue.ErrPoisoned)
	case "none":
		return admin.Capture{}, fmt.Errorf("%s: %w", process, segue.ErrNotFound)
	}

	if process.Kind != "campaign" {
		return admin.Capture{}, fmt.Errorf("%s: %w", process, segue.ErrUnknownKind)
	}

	return admin.Capture{Kind: process.Kind, Version: 2, State: []byte("\x81\xa8Currency\xa3USD"), Kept: []string{"Currency"}}, nil
}
