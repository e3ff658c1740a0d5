package approval

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

const (
	writeTimeout = 30 * time.Second
	retryAfter   = 200 * time.Millisecond
)

// amend writes the record with a change, unless the stored note has it already. It starts again after a concurrent write.
func (g *Guard) amend(ctx context.Context, change func(*rights.Record) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	for {
		var (
			stored notes.Note[notes.Record]
			value  notes.Record
			err    error
		)

		g.Cluster.Table(func(t *ownership.Table) {
			record := rights.Read(t)
			err = change(record)
			stored, value = record.Note()
		})

		if err == nil {
			_, err = stored.Update(ctx, g.Cluster, value)
		}

		if !errors.Is(err, segue.ErrRetry) || ctx.Err() != nil {
			return err
		}
	}
}

// Keep stores the record whenever it has changed, until ctx is done: the history keeps only some rollouts, and the owners of
// shards change. It also renews the node's note [notes.Automatic], which the table may evict. The function inherited returns
// the verdicts with which a new cluster begins.
func (g *Guard) Keep(ctx context.Context, inherited func(context.Context) (approved string, rejected []string, err error)) {
	var (
		declaration notes.Note[notes.Marker]
		founded     bool
		renew       = g.declaredEarly()
	)

	due := func(t *ownership.Table) bool {
		record := rights.Read(t)
		self, member := t.Members[g.Cluster.ID()]
		declaration = notes.Automatic.Of(self.Start).Read(t)
		founded = record.Founded()

		return member && (!founded || record.Stale() || !declaration.Found || renew)
	}

	for g.Cluster.Until(ctx, due) == nil {
		var (
			approved string
			rejected []string
			err      error
		)

		if renew || !declaration.Found {
			_, err = declaration.Update(ctx, g.Cluster, notes.Marker{})
			renew = renew && err != nil
		}

		if err == nil && !founded {
			approved, rejected, err = inherited(ctx)
		}

		if err == nil {
			err = g.amend(ctx, func(record *rights.Record) error {
				record.Found(approved, rejected)

				return nil
			})
		}

		if err != nil {
			g.Log.DebugContext(ctx, "failed to update the record of releases", "err", err)
		}

		if !clock.Pause(ctx, retryAfter) {
			return
		}
	}
}

// declaredEarly reports whether the node has joined in an extended trial that began after its note [notes.Automatic]. The note must
// then be written again, because its position tells a restart in the trial from a survivor.
func (g *Guard) declaredEarly() (early bool) {
	g.Cluster.Table(func(t *ownership.Table) {
		ro, extended := placement.ExtendedTrial(t)
		early = extended && !notes.JoinedOnTrial(t, new(t.Members[g.Cluster.ID()]), ro.Revision)
	})

	return early
}

// Allow approves a release, and waives its checks.
func (g *Guard) Allow(ctx context.Context, release string) error {
	return g.amend(ctx, func(record *rights.Record) error {
		record.Allow(release)

		return nil
	})
}

// Revoke ends the override of a release.
func (g *Guard) Revoke(ctx context.Context, release string) error {
	return g.amend(ctx, func(record *rights.Record) error {
		if v := record.Recorded(release); !v.Allowed && !rights.Revoked(&v) {
			return fmt.Errorf("release %s has no override; it is %s: %s: %w", release, v.Standing, v.Why, segue.ErrRefused)
		} else if v.Allowed {
			record.Revoke(release)
		}

		return nil
	})
}
