package durable

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/store"
)

// A damaged page makes the embedded store fail reads and writes beyond one record. The node then rebuilds the file from
// its readable records. Each shard that lost some is marked as holed, until a [scrubber] or a load has filled the holes.
// See docs/internals/durability.md#damage.

const rebuildRetry = 30 * time.Second // after a failed rebuild

// rebuilds counts the rebuilds of the store.
type rebuilds struct {
	done   atomic.Uint64
	wanted atomic.Uint64 // a rebuild is due while this exceeds done
	failed time.Time     // only the committing goroutine uses it
	holed  syncmap.Map   // the number of the rebuild that holed a shard, until that shard is repaired
}

// leftHoles reports whether the store still lacks records that a rebuild has lost.
func (r *rebuilds) leftHoles() bool {
	for range r.holed.Range {
		return true
	}

	return false
}

// readRebuilding calls read and, if that finds the store broken, once more after a rebuild.
func (sc *scrubber) readRebuilding(ctx context.Context, read func() error) error {
	before := sc.rebuilds.done.Load()

	err := read()
	if !broken(err) || sc.file() == nil {
		return err
	}

	sc.rebuilds.wanted.Store(before + 1)

	if sc.pending.flushBounded(ctx) != nil || sc.rebuilds.done.Load() == before {
		return err
	}

	return read()
}

// rebuildIfDue reports whether it has rebuilt the store. It runs on the committing goroutine.
func (c *committer) rebuildIfDue(ctx context.Context) bool {
	r := &c.scrub.rebuilds
	if r.wanted.Load() <= r.done.Load() || c.file() == nil || time.Since(r.failed) < rebuildRetry {
		return false
	}

	var (
		damage diskstore.Damage
		marks  []store.Batch
	)

	err := c.attempt(ctx, 0, func(context.Context) error { // uses ctx, because a large file outlasts an attempt
		return c.file().Rebuild(ctx, func(d *diskstore.Damage) []store.Batch {
			damage, marks = *d, markHoles(d)

			return marks
		})
	})
	if err != nil {
		r.failed = time.Now()

		c.Log.ErrorContext(ctx, "failed to rebuild the damaged store; retrying", "err", err)

		return false
	}

	number := r.done.Add(1)
	c.layouts.forgetIf(func(*layout) bool { return true })
	logRebuild(ctx, c.Log, &damage)
	c.Repaired(FromFile)

	for _, b := range marks {
		if uint32(b.Shard) < c.Cluster.Shards() {
			r.holed.Store(b.Shard, number)
			c.scrub.suspect(b.Shard)
		} else if b.Shard == metaShard && c.verified() {
			c.pending.enqueue(&job{enrols: true})
		}
	}

	return true
}

func logRebuild(ctx context.Context, log *slog.Logger, d *diskstore.Damage) {
	log.ErrorContext(ctx, "rebuilt the damaged store from its readable records; check the disk",
		"gaps", len(d.Gaps), "lacks_last_writes", d.Stale, "damaged_file", d.SetAside)
}

// Recover rebuilds an embedded store that cannot be opened, and opens it.
func Recover(ctx context.Context, path string, log *slog.Logger, cause error) (*diskstore.Store, error) {
	var damage diskstore.Damage

	err := diskstore.Recover(ctx, path, func(d *diskstore.Damage) []store.Batch {
		damage = *d

		return markHoles(d)
	})
	if err != nil {
		return nil, errors.Join(cause, err)
	}

	logRebuild(ctx, log.With("err", cause), &damage)

	return diskstore.Open(path, diskstore.Options{})
}

// markHoles returns the changes that record the damage in a rebuilt store.
func markHoles(d *diskstore.Damage) (marks []store.Batch) {
	if d.Stale {
		marks = append(marks, store.Batch{Shard: metaShard, Ops: forgetPositions()})
	}

	for _, gap := range d.Gaps {
		mark := func(shard segue.ShardID) {
			var start, end []byte

			if shard == gap.First {
				start = gap.Start
			}

			if shard == gap.Last {
				end = gap.End
			}

			marks = append(marks, store.Batch{Shard: shard, Ops: openHole(start, end)})
		}

		for shard := gap.First; shard <= gap.Last && uint32(shard) < d.Shards; shard++ {
			mark(shard)
		}

		// Without the shard count, only the ends of a gap can be marked. The shards between them are absent.
		for _, shard := range [...]segue.ShardID{gap.First, gap.Last} {
			if uint32(shard) >= d.Shards && shard < metaShard {
				mark(shard)
			}
		}

		if gap.Last >= metaShard {
			mark(metaShard)
		}
	}

	return marks
}

// holed reports whether a rebuild has left a shard without some of its records.
func (be *backend) holed(ctx context.Context, shard segue.ShardID) (bool, error) {
	if be.shared() {
		return false, nil
	}

	_, found, err := be.lookup(ctx, shard, holedKey)

	return found, err
}
