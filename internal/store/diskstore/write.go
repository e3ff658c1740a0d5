package diskstore

import (
	"bytes"
	"context"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/format"
	"github.com/segue-cluster/segue/store"
)

// Bind implements [store.Store].
func (s *Store) Bind(ctx context.Context, c store.Cluster) error {
	return s.update(ctx, func(tx *bbolt.Tx) error {
		before, err := getBinding(tx)
		if err != nil {
			return err
		}

		first, _ := tx.Bucket([]byte(bucketRecords)).Cursor().First()

		next, err := before.Bind(c, first == nil)
		if err != nil {
			return err
		}

		tx.OnCommit(func() { s.bound = c })

		if next.Current == before.Current {
			return nil
		}

		if err := tx.DeleteBucket([]byte(bucketTokens)); err != nil {
			return err
		}

		if _, err := tx.CreateBucket([]byte(bucketTokens)); err != nil {
			return err
		}

		return putBinding(tx, next)
	})
}

// Write implements [store.Store]. Concurrent calls commit one after another, so a caller
// should combine what is waiting into one call.
func (s *Store) Write(ctx context.Context, batches []store.Batch) error {
	if err := store.Validate(batches); err != nil {
		return err
	}

	return s.exclusive(ctx, func() error {
		if s.bound == (store.Cluster{}) {
			return fmt.Errorf("%w: Write before Bind", store.ErrInvalid)
		}

		defer s.MeasureSpace()
		defer s.shrinkIfWasteful()

		if s.mayLog() && s.writeLogged(batches) {
			return nil
		}

		return s.commitAll(func(tx *bbolt.Tx) error { return write(tx, batches) })
	})
}

func write(tx *bbolt.Tx, batches []store.Batch) error {
	tokens, records := tx.Bucket([]byte(bucketTokens)), tx.Bucket([]byte(bucketRecords))

	raised, err := fence(tokens, batches)
	if err != nil {
		return err
	}

	for shard, token := range raised {
		if err := put(tokens, storedKey(shard, nil), format.EncodeToken(token)); err != nil {
			return err
		}
	}

	if orderOf(batches) > 0 {
		records.FillPercent = denseFill
	}

	for _, b := range batches {
		for _, op := range b.Ops {
			if err := apply(records, b.Shard, op); err != nil {
				return err
			}
		}
	}

	return nil
}

// orderOf is positive if over three quarters of the puts follow one with a lower key in their batch, as those of an arriving shard
// do. By default bbolt leaves half of each new page free, for keys that arrive in between.
func orderOf(batches []store.Batch) (order int) {
	const disorder = 3

	for _, b := range batches {
		var last []byte

		for _, op := range b.Ops {
			switch {
			case op.Kind != store.OpPut:
				continue
			case last != nil && bytes.Compare(last, op.Key) < 0:
				order++
			default:
				order -= disorder
			}

			last = op.Key
		}
	}

	return order
}

// fence returns the new fencing token of each shard whose token the batches raise. It fails if a batch has a stale
// token.
func fence(tokens *bbolt.Bucket, batches []store.Batch) (map[segue.ShardID]segue.Token, error) {
	if first, _ := tokens.Cursor().First(); first == nil {
		return store.Fence(batches, nil)
	}

	stored := make(map[segue.ShardID]segue.Token, len(batches))

	for _, b := range batches {
		key := storedKey(b.Shard, nil)

		if sealed := tokens.Get(key); sealed != nil {
			value, intact := unseal(key, sealed)

			token, ok := format.DecodeToken(value)
			if !intact || !ok {
				return nil, fmt.Errorf("%w: checksum mismatch in the token of shard %d", store.ErrDamaged, b.Shard)
			}

			stored[b.Shard] = token
		}
	}

	return store.Fence(batches, stored)
}

func apply(records *bbolt.Bucket, shard segue.ShardID, op store.Op) error {
	switch op.Kind {
	case store.OpPut:
		return put(records, storedKey(shard, op.Key), op.Value)
	case store.OpDelete:
		return records.Delete(storedKey(shard, op.Key))
	case store.OpDeleteRange:
	}

	// Collect the keys first, because a bbolt cursor skips records if they are deleted during the iteration.
	var keys [][]byte

	from, to := storedRange(shard, op.Key, op.End)
	reader := rangeReader{cursor: records.Cursor(), to: to}

	for key, _ := reader.cursor.Seek(from); key != nil && bytes.Compare(key, to) < 0; {
		keys = append(keys, key)

		next, _, err := reader.next(key)
		if err != nil {
			return err
		}

		key = next
	}

	for _, key := range keys {
		if err := records.Delete(key); err != nil {
			return err
		}
	}

	return nil
}
