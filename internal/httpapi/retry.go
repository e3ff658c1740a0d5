package httpapi

import (
	"context"

	"github.com/segue-cluster/segue/admin"
)

func (a *adminHandler) retryRollout(ctx context.Context, in *inbox[none]) (admin.Rollout, error) {
	rev, err := named(a, in, &none{})
	if err != nil {
		return admin.Rollout{}, err
	}

	ro, err := a.b.RetryRollout(ctx, rev)

	return normalizeRollout(ro), err
}
