//go:build scenarios

package rollout_test

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

var writtenBytes, deletions, syncs atomic.Int64

// deletionTime is how long a store takes for each operation that deletes carts, in nanoseconds.
var deletionTime atomic.Int64

// A countingStore is one node's disk. It counts the written bytes, the commits, and the operations that delete carts.
type countingStore struct{ store.Store }

func newCountingStore() countingStore {
	return countingStore{memstore.New(memstore.Config{SyncTime: 5 * time.Millisecond}).Open()}
}

func (s countingStore) Write(ctx context.Context, batches []store.Batch) error {
	syncs.Add(1)

	for _, b := range batches {
		for _, op := range b.Ops {
			if err := s.count(ctx, b.Shard, op); err != nil {
				return err
			}
		}
	}

	return s.Store.Write(ctx, batches)
}

func (s countingStore) count(ctx context.Context, shard segue.ShardID, op store.Op) error {
	if op.Kind == store.OpPut {
		writtenBytes.Add(int64(len(op.Value)))

		return nil
	}

	page, err := s.Scan(ctx, shard, store.Query{Prefix: []byte("pcart/"), KeysOnly: true})

	if slices.ContainsFunc(page.Records, func(r store.Record) bool {
		return string(r.Key) == string(op.Key) || (string(r.Key) > string(op.Key) && string(r.Key) < string(op.End))
	}) {
		deletions.Add(1)
		time.Sleep(time.Duration(deletionTime.Load())) // models a slow disk, in virtual time
	}

	return err
}
