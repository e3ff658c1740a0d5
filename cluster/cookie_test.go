package cluster_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A cookie rotation is refused during a rollout. Rotation itself, also under load, is tested with complete nodes.
func TestNoRotationDuringRollout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		r := bed.found(t, cluster.Config{Keys: keys(t)})

		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()

		// It waits for nodes that never come.
		res, err := r.Propose(ctx, ownership.RolloutStart{Request: "r", From: "0.9.0", To: "2.0.0", Stages: []uint8{100}})
		err = errors.Join(err, res.Err())
		if err != nil {
			t.Fatal(err)
		}

		if _, _, err := r.RotateCookie(ctx); !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), "a rollout is running") {
			t.Errorf("RotateCookie() during a rollout = %v, want a refusal", err)
		}
	})
}
