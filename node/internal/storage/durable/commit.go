package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/store"
)

const (
	attemptTimeout = 30 * time.Second // for one call of the store, plus a second for each MiB
	stallAfter     = 5 * time.Second  // a call that takes longer counts as a fault
	outageAfter    = time.Second      // how long callers wait for an unavailable store
	minRetry       = 20 * time.Millisecond
	maxRetry       = time.Second
)

var errStalled = fmt.Errorf("a write has not finished for %v", stallAfter)

// commit writes a group of jobs in one transaction, and marks as fenced those whose fencing token the store
// rejects. It never skips a write: it reports false only if ctx is done or the node has to stop.
func (c *committer) commit(ctx context.Context, group []job) bool {
	began := time.Now()
	size := c.prepare(group)

	c.markPositions(group)
	c.oldest.Store(group[0].queued)
	defer c.oldest.Store(0)

	attempts, rebuilt := 0, c.scrub.rebuilds.done.Load()

	ok := c.retryStore(ctx, size, func(attempt context.Context) error {
		attempts++

		if c.scrub.rebuilds.done.Load() != rebuilt {
			unsplit(group)
		}

		if err := c.prove(ctx, group); err != nil { // uses ctx, because retaining a large shard may outlast an attempt
			return err
		}

		err := c.write(attempt, group)
		if errors.Is(err, store.ErrSuperseded) {
			return cmp.Or(c.checkBinding(attempt), store.ErrUnavailable)
		}

		return err
	})
	if ok && size > 0 {
		took := time.Since(began)
		c.Committed(took, size)
		c.latest.Store(&timedCommit{began.Add(took), took})
	}

	// A failed attempt may mean a database failover, which can lose earlier commits, so check for a rewind.
	if ok && (attempts > 1 || slices.ContainsFunc(group, func(j job) bool { return j.probes })) {
		c.probe(ctx)
	}

	return ok
}

// prepare stamps and lays out the jobs of a group, and returns the bytes that they write.
func (c *committer) prepare(group []job) (size int) {
	now, clusterTime := c.Lifecycle.Clock(), c.Lifecycle.Time().Latest()

	for i := range group {
		j := &group[i]
		if j.chain == nil && (j.Op == handoff.WriteSnapshot || j.Op == handoff.WriteUpdate) {
			handoff.StampEntry(j.Data, clusterTime.Add(time.Duration(j.At-now)))
		}

		if j.Op == handoff.WriteLoad && c.shared() {
			c.prepareLoad(j)
		}

		if !c.shared() {
			c.layouts.plan(j, c.Images.PatchBudget()/2)
		}

		size += j.written()
	}

	return size
}

// write makes one attempt to commit a group, together with its commit number (see [position]).
func (c *committer) write(ctx context.Context, group []job) error {
	if err := c.followPlacement(ctx); err != nil {
		return err
	}

	next := position(c.position.Load() + 1)
	enrols := slices.ContainsFunc(group, func(j job) bool { return j.enrols })

	write := c.Store.Write
	if slices.ContainsFunc(group, func(j job) bool { return j.empties }) {
		write = c.file().WriteToCopy
	}

	for {
		batches := c.batches(group)
		if enrols {
			batches = append(batches, c.enrolling())
		}

		if len(batches) == 0 {
			return nil
		}

		err := write(ctx, append(batches, c.advance(next, enrols)))
		if stale, is := errors.AsType[*store.StaleError](err); is {
			c.fence(group, stale.Current)

			continue
		}

		if err != nil {
			return err
		}

		for i := 0; i < len(batches) && c.shared(); i++ {
			if batches[i].Shard != metaShard {
				c.written[batches[i].Shard] = next
			}
		}

		c.repairing = c.repairing && !enrols
		c.reached(next)

		return nil
	}
}

// retryStore calls the store until it succeeds, and reports its faults meanwhile.
func (c *committer) retryStore(ctx context.Context, size int, call func(context.Context) error) bool {
	began := time.Now()
	backoff := clock.Backoff{Min: minRetry, Max: maxRetry}

	for {
		c.rebuildIfDue(ctx)

		err := c.attempt(ctx, size, call)
		if broken(err) {
			c.scrub.rebuilds.wanted.Store(c.scrub.rebuilds.done.Load() + 1)

			if c.rebuildIfDue(ctx) {
				continue
			}
		}

		switch {
		case err == nil:
			c.setFault(nil)

			return true
		case errors.Is(err, store.ErrSuperseded), errors.Is(err, store.ErrMismatch),
			errors.Is(err, store.ErrFormat), errors.Is(err, errLostStore):
			c.setFault(err)
			c.Fatal(fmt.Errorf("store: %w", err))

			return false
		case ctx.Err() != nil:
			return false
		case errors.Is(err, errAdopted), errors.Is(err, errWatching):
		case !errors.Is(err, store.ErrUnavailable) || time.Since(began) >= outageAfter:
			c.setFault(err)
		}

		if !backoff.Wait(ctx) {
			return false
		}
	}
}

func (c *committer) attempt(ctx context.Context, size int, call func(context.Context) error) error {
	allowance := time.Duration(size>>20) * time.Second

	ctx, cancel := context.WithTimeout(ctx, attemptTimeout+allowance)
	defer cancel()

	reported := make(chan struct{})
	watchdog := time.AfterFunc(stallAfter+allowance, func() {
		defer close(reported)
		c.setFault(errStalled)
	})

	err := call(ctx)
	if !watchdog.Stop() {
		<-reported
	}

	return err
}

// batches translates the jobs that are not fenced into store operations.
//
// A quarantined process has a shard ID of its own, but its records stay in its home shard. An empty batch checks
// the fencing token of its own ID, and the records are written under whichever token the home shard has.
func (c *committer) batches(group []job) []store.Batch {
	var batches []store.Batch

	for i := range group {
		j := &group[i]
		if j.fenced || !j.hasShard() || (j.unlessRebuilt != nil && *j.unlessRebuilt != c.scrub.rebuilds.done.Load()) {
			continue
		}

		// An empty batch as a guard: if a later owner has written, the store rejects it and nothing is discarded.
		if j.outdated != (segue.Token{}) {
			batches = append(batches, store.Batch{Shard: j.Shard, Token: j.outdated})
		}

		if j.homeFence != (segue.Token{}) {
			batches = append(batches, store.Batch{Shard: j.Home, Token: j.homeFence})
		}

		token := j.token
		if c.shared() && j.Shard != j.Home {
			batches = append(batches, store.Batch{Shard: j.Shard, Token: token})
			token = c.homeTokens[j.Home]
		}

		if n := len(batches); n == 0 || batches[n-1].Shard != j.Home || batches[n-1].Token != token {
			batches = append(batches, store.Batch{Shard: j.Home, Token: token})
		}

		switch b := &batches[len(batches)-1]; {
		case j.ops != nil:
			b.Ops = append(b.Ops, j.ops...)
		case j.Op == handoff.WriteCoverage:
			b.Ops = append(b.Ops, c.putCoverage(&j.Write))
		case j.chain != nil:
			b.Ops = replacePrefix(b.Ops, &j.Write)
		case j.Op == handoff.WriteLoad && j.Proof.Valid() && c.clears(j):
			b.Ops = discardCopy(b.Ops, &j.Write)
		case j.vouches, j.Op == handoff.WriteComplete:
			b.Ops = append(appendOps(b.Ops, &j.Write), c.putAuditor())
		default:
			b.Ops = appendOps(b.Ops, &j.Write)
		}

		if j.positions {
			b := &batches[len(batches)-1]
			b.Ops = append(b.Ops, putLastWrite(j.Position))
		}
	}

	return batches
}

func (c *committer) fence(group []job, current map[segue.ShardID]segue.Token) {
	for i := range group {
		j := &group[i]
		if token, stale := current[j.Home]; stale {
			c.homeTokens[j.Home] = token
		}

		if j.outdated.Compare(current[j.Shard]) < 0 {
			j.outdated = segue.Token{}
		}

		if j.homeFence.Compare(current[j.Home]) < 0 {
			j.homeFence = segue.Token{}
		}

		j.fenced = j.fenced || (j.hasShard() && j.token.Compare(current[j.Shard]) < 0)
	}
}

// prepareLoad sets the tokens with which a load from the shared store fences former owners and discards outdated
// records.
func (c *committer) prepareLoad(load *job) {
	lineage := c.Cluster.Lineage(load.Shard)
	load.homeFence = lineage.HomeFence

	if !c.loader.repairs(&load.Write) && lineage.Outdated.Compare(load.token) < 0 {
		load.outdated = lineage.Outdated
	}
}
