package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/store"
)

// buildKey is the key, in a shared store's metadata, that names the build that last served its processes.
const buildKey = "b"

// rejectedKey is the key, in a shared store's metadata, that lists rejected releases, one on each line.
const rejectedKey = "r"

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
func (w *Writer) Build(ctx context.Context) (string, error) { return w.meta(ctx, buildKey) }

// SetBuild records the build that serves the processes of a shared store.
func (w *Writer) SetBuild(ctx context.Context, build string) error {
	return w.setMeta(ctx, buildKey, build)
}

// Rejected is like [Writer.Build] for [Writer.SetRejected].
func (w *Writer) Rejected(ctx context.Context) ([]string, error) {
	text, err := w.meta(ctx, rejectedKey)

	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }), err
}

// SetRejected records the releases that must not serve the processes of a shared store.
func (w *Writer) SetRejected(ctx context.Context, releases []string) error {
	return w.setMeta(ctx, rejectedKey, strings.Join(releases, "\n"))
}

func (w *Writer) meta(ctx context.Context, key string) (string, error) {
	if !w.shared() {
		return "", nil
	}

	if err := w.awaitVerified(ctx); err != nil {
		return "", err
	}

	value, err := boundedReader{w.Store}.Get(ctx, metaShard, []byte(key))
	if _, damaged := errors.AsType[*store.DamagedError](err); damaged || errors.Is(err, store.ErrNotFound) {
		return "", nil
	}

	return string(value), err
}

func (w *Writer) setMeta(ctx context.Context, key, value string) error {
	if stored, err := w.meta(ctx, key); err != nil || stored == value || !w.shared() {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()

	return w.Store.Write(ctx, []store.Batch{{Shard: metaShard, Ops: []store.Op{store.Put([]byte(key), []byte(value))}}})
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
