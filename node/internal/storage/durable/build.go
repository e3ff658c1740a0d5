package durable

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// buildKey is the key, in a shared store's metadata, that names the build that last served its processes.
const buildKey = "b"

// rejectedKey is the key, in a shared store's metadata, that lists rejected releases, one on each line.
const rejectedKey = "r"

// buildsKey is the key, in a shared store's metadata, that has the note [notes.Builds] as JSON.
const buildsKey = "k"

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

// SetBuilds records which builds the releases in a shared store's metadata stand for.
func (w *Writer) SetBuilds(ctx context.Context, list []notes.Built) error {
	text, err := json.Marshal(list)
	if err != nil || len(list) == 0 {
		return err
	}

	return w.setMeta(ctx, buildsKey, string(text))
}

// FormerBuilds returns the list of [Writer.SetBuilds], and an entry without builds for each other release that the store names. A
// node reads it before it has a cluster.
func FormerBuilds(ctx context.Context, s store.Reader) (list []notes.Built, err error) {
	bound, err := s.Cluster(ctx)
	if errors.Is(err, store.ErrFormat) || (err == nil && bound == store.Cluster{}) { // once it has joined, the node reports the former
		return nil, nil
	}

	values := map[string]string{}

	for _, key := range [...]string{buildsKey, buildKey, rejectedKey} {
		if err == nil {
			values[key], err = readMeta(ctx, s, key)
		}
	}

	_ = json.Unmarshal([]byte(values[buildsKey]), &list) // without the list, the names below count as other builds

	for name := range strings.FieldsSeq(values[rejectedKey] + " " + notes.BuildID(values[buildKey]).Release()) {
		if !slices.ContainsFunc(list, func(b notes.Built) bool { return b.Release == name }) {
			list = append(list, notes.Built{Release: name, Given: name})
		}
	}

	return list, err
}

func (w *Writer) meta(ctx context.Context, key string) (string, error) {
	if !w.shared() {
		return "", nil
	}

	if err := w.awaitVerified(ctx); err != nil {
		return "", err
	}

	return readMeta(ctx, w.Store, key)
}

// readMeta returns "" for a missing or damaged key.
func readMeta(ctx context.Context, s store.Reader, key string) (string, error) {
	value, err := boundedReader{s}.Get(ctx, metaShard, []byte(key))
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
