package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
)

// maxRetainedPerSweep limits the leftovers that one sweep may have to copy, because other writes wait meanwhile.
const maxRetainedPerSweep = 8

var errUnretained = errors.New("some of its processes could not be saved")

// clears reports whether a job deletes the stored copy of a shard or of a quarantined process.
func (c *committer) clears(j *job) bool {
	if j.Op == handoff.WriteLoad {
		return j.outdated != segue.Token{} || !c.current(&j.Write)
	}

	return j.Op == handoff.WriteClear || j.Discards
}

// prove gives a proof of safe deletion to each job that deletes a stored copy. If the evidence is insufficient, it first
// retains the copy in a file.
func (c *committer) prove(ctx context.Context, group []job) (err error) {
	for i := 0; i < len(group) && err == nil; i++ {
		if j := &group[i]; !j.Proof.Valid() && c.clears(j) {
			j.Proof, err = c.proofFor(ctx, j)
		}
	}

	return err
}

func (c *committer) proofFor(ctx context.Context, j *job) (disposal.Proof, error) {
	if c.shared() { // a shared store is cleared only of shards that a later owner has served without that store
		return disposal.Judge(disposal.Evidence{Successor: disposal.Successor{Admitted: true}}), nil
	}

	var e disposal.Evidence

	held, err := c.describe(ctx, j)
	if err != nil {
		return disposal.Proof{}, err
	}

	e.Copy = held

	at, _ := c.lastWrite(ctx, j.Home) // if the position is unknown, the other evidence decides

	c.Cluster.Table(func(t *ownership.Table) {
		e.Successor = retain.Logged(t, j.Home)
		e.Successor.Older = retain.Ahead(t, j.Home, held, at)
	})

	// A load makes this node the owner, so no successor has the state. Only an operator can then consent to deleting the copy.
	e.Successor.Admitted = e.Successor.Admitted && (j.Op != handoff.WriteLoad || e.Successor.Lacks(held))

	if j.Op == handoff.WriteClear && !j.exported && e.Successor.Lacks(held) {
		e.Successor.Includes = c.Retainer.Included(ctx, j.Home, held, at)
	}

	if proof := disposal.Judge(e); proof.Valid() {
		return proof, nil
	}

	shards := []backupfile.RetainedShard{{Shard: j.Home, Since: held.Since, Durable: held.Durable, Position: at, Ahead: e.Successor.Older}}

	var saved retain.Saved

	if !j.exported { // export only once: a second file would lack the same processes
		export := func(add retain.Sink) error { return c.export(ctx, j, at, add) }
		saved, err = c.Retainer.Save(retain.Store, c.Cluster.Inc(), shards, export)
		j.exported = err == nil
	}

	if err == nil && !saved.Proof.Valid() {
		err = errUnretained
	}

	if err != nil {
		if j.blocked == 0 {
			c.Cluster.Table(func(t *ownership.Table) { j.blocked = t.Index })
		}

		err = fmt.Errorf("failed to retain shard %d before its deletion; free disk space, or accept its losses: %w", j.Home, err)
	}

	return saved.Proof, err
}

// describe returns what the embedded store knows about the copy that a job deletes.
func (c *committer) describe(ctx context.Context, j *job) (disposal.Copy, error) {
	prefix := []byte(processPrefix)
	if j.Process != (segue.Address{}) {
		prefix = headKey(j.Process)
	}

	page, err := boundedReader{c.Store}.Scan(ctx, j.Home, store.Query{Prefix: prefix, Limit: 1, KeysOnly: true})
	if err == nil && len(page.Records) == 0 {
		return disposal.Copy{Empty: true}, nil
	}

	marker, _, err := c.marker(ctx, j.Home)

	return disposal.Copy{Durable: marker == handoff.MarkerComplete, Since: c.currentAt(ctx, j.Home), Listed: j.blocked}, err
}

// currentAt returns the last Raft index at which a stored shard is known to have been current. It is 0 if the store
// does not say, and every loss then concerns the copy.
func (c *committer) currentAt(ctx context.Context, home segue.ShardID) uint64 {
	auditor, _, _ := c.lookup(ctx, home, auditorKey)
	since := uint64(c.decodeAuditor(auditor))

	value, _, _ := c.lookup(ctx, home, coverageKey)
	if n := len(c.signature()); len(value) > n && c.decodeAuditor(value[:n]) != 0 {
		return cmp.Or(coverage.Decode(value[n:]).Index, since)
	}

	return since
}

func (c *committer) export(ctx context.Context, j *job, at coverage.Position, add retain.Sink) error {
	return c.read(ctx, j.Home, j.Process, func(p *storedProcess) error {
		s, err := c.revive(p)

		switch {
		case err == nil:
			return add(p.addr, image.Image{Root: s.Record}, at)
		case errors.Is(err, handoff.ErrEntryFormat):
			return fmt.Errorf("%s was stored by a later version of Segue: %w", p.addr, err)
		}

		c.Log.ErrorContext(ctx, "failed to retain a process", "process", p.addr.String(), "err", err)

		return nil
	})
}

// sweepLeftovers clears the copies of earlier starts whose shards other nodes now serve. It acts on the owners'
// answers to the previous call, and asks them again in the background.
func (c *committer) sweepLeftovers(ctx context.Context) {
	if len(c.leftovers) == 0 {
		return
	}

	var confirmed retain.Successors

	select {
	case confirmed = <-c.successors:
	default:
		return
	}

	ids := slices.Sorted(maps.Keys(c.leftovers))
	c.tasks.Go(func() { c.successors <- c.Retainer.Successors(ctx, ids) })

	var jobs []job

	since := map[segue.ShardID]uint64{}

	for _, id := range ids {
		if confirmed[id].Lossy {
			since[id] = c.currentAt(ctx, id)
		}
	}

	due, lossy := time.Since(c.former.since) >= leftoverAfter, 0

	c.Cluster.Table(func(t *ownership.Table) {
		for _, id := range ids {
			switch logged := retain.Logged(t, id); {
			case t.At(id).Owner == c.Cluster.ID(), !logged.Admitted:
				continue
			case logged.Lossy && logged.Lacks(disposal.Copy{Since: since[id]}): // the copy gets retained, so it needs no confirmation
				if !confirmed[id].Lossy || lossy == maxRetainedPerSweep {
					continue
				}

				lossy++
			case !due || !confirmed[id].Admitted:
				continue
			}

			jobs = append(jobs, job{
				Op: handoff.WriteClear, Shard: id, Home: id, Keep: quarantined(t, id),
				last: true,
			})
		}
	})

	// A queued write may begin a new copy, so the deletions go first. A committed write has already removed its
	// shard from leftovers.
	c.pending.prepend(jobs)
}
