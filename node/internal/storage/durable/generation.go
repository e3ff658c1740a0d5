package durable

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// generationKey is the key, in a shared store's metadata, of the highest generation in which a node started on
// that store.
const generationKey = "g"

// generationStride separates the generations of successive clusters on one store. The gap is needed because the
// stored generation can be too low: it is written only when a node starts, so it misses later quorum recoveries,
// and older versions of Segue do not write it at all.
const generationStride = 1000

// FirstGeneration returns the generation in which a new cluster on a shared store begins, so that its
// fencing tokens exceed those of every former cluster.
func FirstGeneration(ctx context.Context, s store.Reader) (uint64, error) {
	former, err := storedGeneration(ctx, s)

	switch {
	case errors.Is(err, store.ErrFormat): // once it has joined, the node reports the unsupported format and exits
		return 1, nil
	case err != nil:
		return 0, err
	case former == 0:
		return 1, nil
	}

	return generationAfter(former), nil
}

// generationAfter returns the first generation of the cluster that follows another on a store.
func generationAfter(former uint64) uint64 { return (former/generationStride+1)*generationStride + 1 }

// storedGeneration returns the generation that a store has recorded: 0 if no cluster has used it,
// and 1 if there is no readable record.
func storedGeneration(ctx context.Context, s store.Reader) (uint64, error) {
	bound, err := s.Cluster(ctx)
	if err != nil || bound == (store.Cluster{}) {
		return 0, err
	}

	value, err := s.Get(ctx, metaShard, []byte(generationKey))
	_, damaged := errors.AsType[*store.DamagedError](err)

	switch {
	case err != nil && !damaged && !errors.Is(err, store.ErrNotFound):
		return 0, err
	case len(value) != 8:
		return 1, nil
	}

	return binary.BigEndian.Uint64(value), nil
}

// TokenGeneration returns the generation of the fencing tokens that handlers and callers see, which includes the
// offset from [backend.recordGeneration]. Writes to the store use t.Generation alone, as in the stores of all
// releases.
func TokenGeneration(t *ownership.Table) uint64 {
	return t.Generation + notes.TokenOffset.Read(t).Value
}

// recordGeneration returns the change that records the generation of the cluster's tokens in a shared store. If
// the cluster formed without consulting the store, it first sets an offset that raises the tokens above the former
// cluster's. It must be called before Store.Bind, which overwrites the former cluster's identity.
func (be *backend) recordGeneration(ctx context.Context, t *ownership.Table) (store.Op, error) {
	bound, err := be.Store.Cluster(ctx)
	if err != nil {
		return store.Op{}, err
	}

	stored, err := storedGeneration(ctx, be.Store)
	if err != nil {
		return store.Op{}, err
	}

	offset := notes.TokenOffset.Read(t)

	if bound.ID != t.ID && bound.Name == t.Cluster && stored >= t.Generation {
		offset, err = offset.Update(ctx, be.Cluster, generationAfter(stored)-t.Generation)
		if err != nil {
			return store.Op{}, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
		}
	}

	return store.Put([]byte(generationKey), binary.BigEndian.AppendUint64(nil, max(stored, t.Generation+offset.Value))), nil
}
