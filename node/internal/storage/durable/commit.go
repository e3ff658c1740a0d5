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
func (w *Writer) commit(ctx context.Context, group []job) bool {
	began := time.Now()
	size := w.prepare(group)

	w.markPositions(group)
	w.oldest.Store(group[0].queued)
	defer w.oldest.Store(0)

	attempts, rebuilt := 0, w.rebuilds.done.Load()

	ok := w.retryStore(ctx, size, func(attempt context.Context) error {
		attempts++

		if w.rebuilds.done.Load() != rebuilt {
			unsplit(group)
		}

		if err := w.prove(ctx, group); err != nil { // uses ctx, because retaining a large shard may outlast an attempt
			return err
		}

		err := w.write(attempt, group)
		if errors.Is(err, store.ErrSuperseded) {
			return cmp.Or(w.checkBinding(attempt), store.ErrUnavailable)
		}

		return err
	})
	if ok && size > 0 {
		took := time.Since(began)
		w.Committed(took, size)
		w.latest.Store(&timedCommit{began.Add(took), took})
	}

	// A failed attempt may mean a database failover, which can lose earlier commits, so check for a rewind.
	if ok && (attempts > 1 || slices.ContainsFunc(group, func(j job) bool { return j.probes })) {
		w.probe(ctx)
	}

	return ok
}

// prepare stamps and lays out the jobs of a group, and returns the bytes that they write.
func (w *Writer) prepare(group []job) (size int) {
	now, clusterTime := w.Lifecycle.Clock(), w.Lifecycle.Time().Latest()

	for i := range group {
		j := &group[i]
		if j.chain == nil && (j.Op == handoff.WriteSnapshot || j.Op == handoff.WriteUpdate) {
			handoff.StampEntry(j.Data, clusterTime.Add(time.Duration(j.At-now)))
		}

		if j.Op == handoff.WriteLoad && w.shared() {
			w.prepareLoad(j)
		}

		if !w.shared() {
			w.layouts.plan(j, w.Images.PatchBudget()/2)
		}

		size += j.written()
	}

	return size
}

// write makes one attempt to commit a group, together with its commit number (see [position]).
func (w *Writer) write(ctx context.Context, group []job) error {
	if err := w.followPlacement(ctx); err != nil {
		return err
	}

	next := position(w.position.Load() + 1)
	enrols := slices.ContainsFunc(group, func(j job) bool { return j.enrols })

	write := w.Store.Write
	if slices.ContainsFunc(group, func(j job) bool { return j.empties }) {
		write = w.file().WriteToCopy
	}

	for {
		batches := w.batches(group)
		if enrols {
			batches = append(batches, w.enrolling())
		}

		if len(batches) == 0 {
			return nil
		}

		err := write(ctx, append(batches, w.advance(next, enrols)))
		if stale, is := errors.AsType[*store.StaleError](err); is {
			w.fence(group, stale.Current)

			continue
		}

		if err != nil {
			return err
		}

		for i := 0; i < len(batches) && w.shared(); i++ {
			if batches[i].Shard != metaShard {
				w.written[batches[i].Shard] = next
			}
		}

		w.repairing = w.repairing && !enrols
		w.reached(next)

		return nil
	}
}

// retryStore calls the store until it succeeds, and reports its faults meanwhile.
func (w *Writer) retryStore(ctx context.Context, size int, call func(context.Context) error) bool {
	began := time.Now()
	backoff := clock.Backoff{Min: minRetry, Max: maxRetry}

	for {
		w.rebuildIfDue(ctx)

		err := w.attempt(ctx, size, call)
		if broken(err) {
			w.rebuilds.wanted.Store(w.rebuilds.done.Load() + 1)

			if w.rebuildIfDue(ctx) {
				continue
			}
		}

		switch {
		case err == nil:
			w.setFault(nil)

			return true
		case errors.Is(err, store.ErrSuperseded), errors.Is(err, store.ErrMismatch),
			errors.Is(err, store.ErrFormat), errors.Is(err, errLostStore):
			w.setFault(err)
			w.Fatal(fmt.Errorf("store: %w", err))

			return false
		case ctx.Err() != nil:
			return false
		case errors.Is(err, errAdopted), errors.Is(err, errWatching):
		case !errors.Is(err, store.ErrUnavailable) || time.Since(began) >= outageAfter:
			w.setFault(err)
		}

		if !backoff.Wait(ctx) {
			return false
		}
	}
}

func (w *Writer) attempt(ctx context.Context, size int, call func(context.Context) error) error {
	allowance := time.Duration(size>>20) * time.Second

	ctx, cancel := context.WithTimeout(ctx, attemptTimeout+allowance)
	defer cancel()

	reported := make(chan struct{})
	watchdog := time.AfterFunc(stallAfter+allowance, func() {
		defer close(reported)
		w.setFault(errStalled)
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
func (w *Writer) batches(group []job) []store.Batch {
	var batches []store.Batch

	for i := range group {
		j := &group[i]
		if j.fenced || !j.hasShard() || (j.unlessRebuilt != nil && *j.unlessRebuilt != w.rebuilds.done.Load()) {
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
		if w.shared() && j.Shard != j.Home {
			batches = append(batches, store.Batch{Shard: j.Shard, Token: token})
			token = w.homeTokens[j.Home]
		}

		if n := len(batches); n == 0 || batches[n-1].Shard != j.Home || batches[n-1].Token != token {
			batches = append(batches, store.Batch{Shard: j.Home, Token: token})
		}

		switch b := &batches[len(batches)-1]; {
		case j.ops != nil:
			b.Ops = append(b.Ops, j.ops...)
		case j.Op == handoff.WriteCoverage:
			b.Ops = append(b.Ops, w.putCoverage(&j.Write))
		case j.chain != nil:
			b.Ops = replacePrefix(b.Ops, &j.Write)
		case j.Op == handoff.WriteLoad && j.Proof.Valid() && w.clears(j):
			b.Ops = discardCopy(b.Ops, &j.Write)
		case j.vouches, j.Op == handoff.WriteComplete:
			b.Ops = append(appendOps(b.Ops, &j.Write), w.putAuditor())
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

func (w *Writer) fence(group []job, current map[segue.ShardID]segue.Token) {
	for i := range group {
		j := &group[i]
		if token, stale := current[j.Home]; stale {
			w.homeTokens[j.Home] = token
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
func (w *Writer) prepareLoad(load *job) {
	lineage := w.Cluster.Lineage(load.Shard)
	load.homeFence = lineage.HomeFence

	if !w.repairs(&load.Write) && lineage.Outdated.Compare(load.token) < 0 {
		load.outdated = lineage.Outdated
	}
}
