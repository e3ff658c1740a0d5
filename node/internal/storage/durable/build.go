package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/store"
)

// buildKey is the key, in a shared store's metadata, that names the build that last served its processes.
const buildKey = "b"

// awaitVerified returns once the store is known to be the cluster's, or with the reason why it is not.
func (w *Writer) awaitVerified(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	select {
	case <-w.ready:
		return nil
	case <-ctx.Done():
		return cmp.Or(w.Fault(), errUnverified)
	}
}

// Build returns the value of the last [Writer.SetBuild] of any cluster, or "". An embedded store
// has none, because it never outlives its cluster.
func (w *Writer) Build(ctx context.Context) (string, error) {
	if !w.shared() {
		return "", nil
	}

	if err := w.awaitVerified(ctx); err != nil {
		return "", err
	}

	value, err := boundedReader{w.Store}.Get(ctx, metaShard, []byte(buildKey))
	if _, damaged := errors.AsType[*store.DamagedError](err); damaged || errors.Is(err, store.ErrNotFound) {
		return "", nil
	}

	return string(value), err
}

// SetBuild records the build that serves the processes of a shared store.
func (w *Writer) SetBuild(ctx context.Context, build string) error {
	if stored, err := w.Build(ctx); err != nil || stored == build || !w.shared() {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	return w.Store.Write(ctx, []store.Batch{{Shard: metaShard, Ops: []store.Op{store.Put([]byte(buildKey), []byte(build))}}})
}

// EachStored reads a shard without loading it, and visits the record of each undamaged process.
func (w *Writer) EachStored(ctx context.Context, shard segue.ShardID, visit func(segue.Address, handoff.Sealed)) error {
	if err := w.awaitVerified(ctx); err != nil {
		return err
	}

	err := w.read(ctx, shard, segue.Address{}, func(p *storedProcess) error {
		if s, err := w.revive(p); err == nil {
			visit(p.addr, s.Record)
		}

		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: failed to read shard %d: %w", segue.ErrStorage, shard, err)
	}

	return nil
}
