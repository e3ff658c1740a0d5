package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// To detect a rewind, a node checks every second that the store has its latest commit number, its [position]. If
// not, it has the driver write the affected shards again. If an owner has gone, its successor makes the check.

const (
	maxSuspects   = 32              // limit on the incarnations checked for a shard whose former owners are unknown
	retireTimeout = 2 * time.Second // for the last check of a node that leaves
)

// probe notices that a shared store has failed, was replaced or went back in time.
func (c *committer) probe(ctx context.Context) {
	if !c.shared() {
		return
	}

	c.retryStore(ctx, 0, func(ctx context.Context) error {
		if err := c.checkBinding(ctx); err != nil || c.repairing {
			return err
		}

		if err := c.followPlacement(ctx); err != nil {
			return err
		}

		stored, gap, err := c.storedPosition(ctx, c.Cluster.Inc())
		if err != nil || (!gap && uint64(stored) >= c.position.Load()) {
			return err
		}

		if _, err := c.recognize(ctx, c.table()); err != nil {
			return err
		}

		c.repair(ctx, stored)

		return nil
	})
	c.followRewinds()
}

// checkBinding returns an error if a newer cluster has taken over the store, or if the store is empty. The latter
// does not stop the node, since its memory may have the only copy.
func (be *backend) checkBinding(ctx context.Context) error {
	switch bound, err := be.Store.Cluster(ctx); {
	case err != nil, bound.ID == be.binding.ID:
		return err
	case bound == store.Cluster{}:
		return be.wrongStore(be.table(), bound)
	}

	return store.ErrSuperseded
}

// repair has the driver rewrite the shards that were written after a position.
func (c *committer) repair(ctx context.Context, stored position) {
	found := &notes.Rewind{Count: 1}
	if last := c.lastRewind.Load(); last != nil {
		found.Count += last.Count
	}

	for shard, last := range c.written {
		if last > stored {
			found.Shards = append(found.Shards, shard)
			c.loader.rewrite(shard)
		}
	}

	c.Log.ErrorContext(ctx, "the store went back in time; writing the state in memory again",
		"store", c.location(), "commits", c.position.Load()-uint64(stored), "shards", len(found.Shards))
	c.lastRewind.Store(found)

	// Registering again resets the stored position, which erases the evidence of the rewind. That job is therefore
	// queued behind the writes that mark the affected shards as incomplete.
	c.repairing = true
	c.pending.enqueue(&job{enrols: true})
}

// followRewinds repairs the shards whose former owners have found their writes missing.
func (c *committer) followRewinds() {
	var shards []segue.ShardID

	c.Cluster.Table(func(t *ownership.Table) { shards = c.newlyRewound(t) })

	for _, shard := range shards {
		if uint32(shard) < c.binding.Shards+handoff.MaxQuarantined {
			c.loader.rewrite(shard)
		}
	}
}

// newlyRewound returns the shards that other nodes have reported as rewound since the last call.
func (c *committer) newlyRewound(t *ownership.Table) (shards []segue.ShardID) {
	for author, r := range notes.StoreRewind.All(t) {
		if author != c.Cluster.Inc() && r.Count > c.seenRewinds[author] {
			c.seenRewinds[author] = r.Count
			shards = append(shards, r.Shards...)
		}
	}

	return shards
}

// rewrite makes the driver write a shard to the store again, and counts the repair for [Writer.confirmRepairs].
func (ld *loader) rewrite(shard segue.ShardID) {
	ld.Lifecycle.Driver().Rewound(shard)
	ld.rewrites.Add(1)
}

// confirmRepairs reports whether all writes that the store had lost are stored again.
func (w *Writer) confirmRepairs(ctx context.Context) bool {
	begun := w.rewrites.Load()
	if begun == 0 {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, publishEvery)
	defer cancel()

	return !w.Lifecycle.Driver().Incomplete() && w.Flush(ctx) == nil && w.rewrites.CompareAndSwap(begun, 0)
}

// LacksWrites reports whether the store was found empty, replaced, rewound or damaged, or could not be verified, so that memory
// may have the only copy.
func (w *Writer) LacksWrites() bool {
	fault := w.health.fault.Load()

	return w.rewrites.Load() > 0 || w.unverified.Load() || w.rebuilds.leftHoles() || (fault != nil && errors.Is(*fault, errWrongStore))
}

// AwaitRepairs lets a stopping node finish writing what the store has lost, until ctx is done.
// Its memory has the only copy.
func (w *Writer) AwaitRepairs(ctx context.Context) {
	for !w.confirmRepairs(ctx) {
		if !clock.Pause(ctx, minRetry) {
			return
		}
	}
}

// Retire checks the store once more and records this node's last position, which the new owners
// of its shards rely on.
func (w *Writer) Retire(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, retireTimeout+w.Cluster.DiskAllowance())
	defer cancel()

	if !w.verified() {
		return
	}

	err := w.record(ctx)
	if err == nil {
		err = errors.Join(w.await(ctx, &job{probes: true}), w.record(ctx), w.unregister(ctx))
	}

	if err != nil {
		w.Log.DebugContext(ctx, "failed to check the store before leaving", "err", err)
	}
}

// audit reports whether the store lacks writes to a shard that it confirmed to former owners. If
// not, it records that this incarnation has checked them.
func (ld *loader) audit(ctx context.Context, acquire *handoff.Write) (rewound bool, err error) {
	checked, err := ld.lastAuditor(ctx, acquire.Shard)
	if err != nil {
		return false, err
	}

	var known map[segue.Incarnation]position

	lineage := ld.Cluster.Lineage(acquire.Shard)

	ld.Cluster.Table(func(t *ownership.Table) { known = ld.suspects(t, acquire.From, checked, &lineage) })

	for inc, p := range known {
		if intact, err := ld.intact(ctx, inc, p); !intact {
			return err == nil, err
		}
	}

	vouch := handoff.Write{Shard: acquire.Shard, Home: acquire.Shard}
	ld.pending.enqueue(&job{Write: vouch, token: ld.tokenOf(acquire), vouches: true})

	return false, nil
}

// suspects returns the incarnations whose writes a new owner relies on, with their positions.
// These are its predecessor and the last owner that checked the shard. If the two differ, further
// owners may have come between them.
func (ld *loader) suspects(
	t *ownership.Table, from handoff.Peer, checked segue.Incarnation, lineage *cluster.Lineage,
) map[segue.Incarnation]position {
	known := map[segue.Incarnation]position{}

	switch {
	case ld.shared() && !lineage.Inherited:
		return nil
	case ld.shared(), from.Node == ld.Cluster.ID():
		known[from.Inc] = recordedPosition(t, from.Inc)
	}

	known[checked] = recordedPosition(t, checked)

	if ld.shared() && checked != from.Inc {
		for inc, p := range notes.StorePosition.All(t) {
			if p.Shared && mayHaveOwnedSince(lineage, inc, checked) && !isMember(t, inc) && len(known) < maxSuspects {
				known[inc] = position(p.Commit)
			}
		}
	}

	// The holders of formerly quarantined processes count until a successor of their heir has checked the shard.
	i := slices.Index(lineage.Owners[:], lineage.Heir)
	if ld.shared() && lineage.Heir != 0 && i >= 0 && !slices.Contains(lineage.Owners[:i], checked) {
		for _, inc := range lineage.Holders {
			known[inc] = recordedPosition(t, inc)
		}
	}

	delete(known, 0)
	delete(known, ld.Cluster.Inc())

	return known
}

// mayHaveOwnedSince reports whether inc may have owned a shard after the incarnation earlier did. That holds for
// any inc if the lineage does not reach back to earlier, or to the start of a quarantine.
func mayHaveOwnedSince(lineage *cluster.Lineage, inc, earlier segue.Incarnation) bool {
	for i, owner := range slices.Backward(lineage.Owners[:]) {
		if owner != 0 && owner == earlier {
			return slices.Contains(lineage.Owners[:i], inc)
		}
	}

	complete := lineage.HomeFence != (segue.Token{}) && slices.Contains(lineage.Owners[:], 0)

	return !complete || slices.Contains(lineage.Owners[:], inc)
}

// lastAuditor returns the incarnation that last audited a shard or marked its stored copy as complete, or 0.
func (ld *loader) lastAuditor(ctx context.Context, shard segue.ShardID) (segue.Incarnation, error) {
	value, _, err := ld.lookup(ctx, shard, auditorKey)
	if err != nil {
		return 0, fmt.Errorf("read the last owner of shard %d: %w", shard, err)
	}

	return ld.decodeAuditor(value), nil
}

// auditClaim audits a shard that arrived by handoff, and has it written again if the store lacks writes of its
// former owners. It retries while the store cannot be read.
func (ld *loader) auditClaim(ctx context.Context, claim *handoff.Write) {
	ld.readUntil(ctx, func() error {
		rewound, err := ld.audit(ctx, claim)
		if rewound {
			ld.Log.ErrorContext(ctx, "the store lacks writes of a shard's former owner; writing the shard again", "shard", claim.Shard)
			ld.rewrite(claim.Shard)
		}

		return err
	}, func(error) bool { return true })
}
