package apitest

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// RetryRollout implements [httpapi.AdminBackend].
func (b *Backend) RetryRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "retry rollout %d", revision); err != nil {
		return admin.Rollout{}, err
	}

	for _, ro := range b.c.Rollouts {
		if ro.Revision == revision {
			return ro, nil
		}
	}

	return admin.Rollout{}, fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
}

// AcceptAnswers implements [httpapi.AdminBackend].
func (b *Backend) AcceptAnswers(ctx context.Context, revision segue.Revision, r admin.AcceptAnswersRequest) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "accept answers of rollout %d %q", revision, r.Only); err != nil {
		return admin.Rollout{}, err
	}

	for i := range b.c.Rollouts {
		ro := &b.c.Rollouts[i]
		if ro.Revision != revision {
			continue
		}

		list := slices.Clone(ro.Ledger.Regressions)
		for j, e := range list {
			_, unlabeled, _ := strings.Cut(e.Name, " ")
			list[j].Accepted = e.Accepted || len(r.Only) == 0 || slices.Contains(r.Only, e.Name) || slices.Contains(r.Only, unlabeled)
		}

		ro.Ledger.Regressions = list

		return *ro, nil
	}

	return admin.Rollout{}, fmt.Errorf("rollout %d does not exist: %w", revision, segue.ErrNotFound)
}
