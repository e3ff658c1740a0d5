package diskstore

import (
	"bytes"
	"cmp"
	"context"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

// Cluster implements [store.Reader].
func (s *Store) Cluster(ctx context.Context) (c store.Cluster, err error) {
	s.swap.RLock()
	defer s.swap.RUnlock()

	err = s.view(ctx, func(tx *bbolt.Tx) error {
		b, err := getBinding(tx)
		c = b.Current

		return err
	})

	return c, err
}

// read runs f on the current records.
func (s *Store) read(ctx context.Context, f func(v snapshot) error) error {
	s.swap.RLock()
	defer s.swap.RUnlock()

	changes := s.changes.Load()

	return s.view(ctx, func(tx *bbolt.Tx) error {
		v, err := newSnapshot(tx, changes)
		if err != nil {
			return err
		}

		return f(v)
	})
}

// Get implements [store.Reader].
func (s *Store) Get(ctx context.Context, shard segue.ShardID, key []byte) (value []byte, err error) {
	err = s.read(ctx, func(v snapshot) error {
		want := storedKey(shard, key)

		sealed, found, err := v.get(want)
		if !found {
			return cmp.Or(err, store.ErrNotFound)
		}

		stored, ok := unseal(want, sealed)
		if !ok {
			return &store.DamagedError{Shard: shard, Key: bytes.Clone(key)}
		}

		value = bytes.Clone(stored)

		return nil
	})

	return value, err
}

// checkGap verifies the keys on both sides of the position at which a search for at ends. If a damaged key sends a
// binary search the wrong way, the search ends next to that key. This check thus keeps damage from being reported
// as a missing record.
func checkGap(records *bbolt.Bucket, at []byte) error {
	c := records.Cursor()

	key, sealed := c.Seek(at)
	if key == nil {
		key, sealed = c.Last()
	} else {
		if !keyIntact(key, sealed) || bytes.Compare(key, at) < 0 {
			return errKeyDamaged
		}

		key, sealed = c.Prev()
	}

	if key != nil && (!keyIntact(key, sealed) || bytes.Compare(key, at) >= 0) {
		return errKeyDamaged
	}

	return nil
}

// Scan implements [store.Reader].
func (s *Store) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (page store.Page, err error) {
	err = s.read(ctx, func(v snapshot) error { return scan(v, shard, q, &page) })

	return page, err
}

// Verify checks all records of a shard without copying them, and calls visit with each key, which it must not keep. It
// fails like [Store.Scan].
func (s *Store) Verify(ctx context.Context, shard segue.ShardID, visit func(key []byte)) error {
	return s.read(ctx, func(v snapshot) (damage error) {
		defer release(v.records.Tx())

		from, to := storedRange(shard, nil, nil)

		err := v.each(from, to, func(key, sealed []byte) bool {
			if _, ok := unseal(key, sealed); !ok {
				damage = &store.DamagedError{Shard: shard, Key: bytes.Clone(key[shardSize:])}
			}

			visit(key[shardSize:])

			return damage == nil
		})

		return cmp.Or(err, v.checkCounts(from, to), damage)
	})
}

func scan(v snapshot, shard segue.ShardID, q store.Query, page *store.Page) error {
	start, end := q.Bounds()
	from, to := storedRange(shard, start, end)
	limit, size := q.Limits()

	var (
		damage error
		last   []byte
	)

	err := v.each(from, to, func(key, sealed []byte) bool {
		last = key

		page.More = len(page.Records) == limit || size <= 0
		if page.More {
			return false
		}

		record := store.Record{Key: bytes.Clone(key[shardSize:])}

		if !q.KeysOnly {
			value, ok := unseal(key, sealed)
			if !ok {
				damage = &store.DamagedError{Shard: shard, Key: record.Key}

				return false
			}

			record.Value = bytes.Clone(value)
			size -= len(value)
		}

		page.Records = append(page.Records, record)

		return true
	})

	if page.More || damage != nil {
		to = last
	}

	return cmp.Or(err, v.checkCounts(from, to), damage)
}
