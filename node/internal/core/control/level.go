package control

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// AllowMirrors raises the cluster's command level as soon as all nodes support mirrors outside a bake.
func AllowMirrors(ctx context.Context, c *cluster.Cluster, log *slog.Logger) error {
	for told := false; ; {
		if c.Until(ctx, func(t *ownership.Table) bool { return t.Formed() }) != nil {
			return nil //nolint:nilerr // the wait fails only because the node is stopping
		}

		err := RaiseLevel(ctx, c, ownership.LevelMirrors, "mirror a kind")
		if err == nil {
			return nil
		}

		if errors.Is(err, segue.ErrRefused) && !told {
			log.WarnContext(ctx, "mirroring is not available yet", "because", err)
			told = true
		}

		if !clock.Pause(ctx, raiseEvery) {
			return nil
		}
	}
}

// raiseEvery is the interval between attempts to raise the level.
const raiseEvery = time.Second

// RaiseLevel enables the Raft commands of a level, if necessary. Levels are raised only on demand, so that older
// nodes can join until then. The argument what names the feature in errors.
func RaiseLevel(ctx context.Context, c *cluster.Cluster, level uint32, what string) error {
	var (
		allowed bool
		behind  string
	)

	c.Table(func(t *ownership.Table) { allowed, behind = t.Level >= level, t.Behind(level) })

	switch {
	case allowed:
		return nil
	case behind != "":
		return fmt.Errorf("%s runs a version of Segue that cannot %s: %w", behind, what, segue.ErrRefused)
	}

	r, err := c.Propose(ctx, ownership.SetLevel{Level: level})
	err = errors.Join(err, r.Err())
	if err != nil {
		return fmt.Errorf("raise the cluster's command level: %w", err)
	}

	return nil
}

// AllowQuarantine raises the cluster's command level so that processes can be quarantined.
func AllowQuarantine(ctx context.Context, c *cluster.Cluster) error {
	return RaiseLevel(ctx, c, ownership.LevelQuarantine, "quarantine processes")
}
