package consensus

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync"

	"go.etcd.io/bbolt"
)

// deferred holds values of the stable store that are visible at once, and are written with the next transaction.
type deferred struct {
	mu     sync.Mutex // guards the field below
	values map[string][]byte
}

func (f *deferred) set(pairs ...pair) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range pairs {
		f.values[p.key] = bytes.Clone(p.value)
	}
}

func (f *deferred) get(key string) ([]byte, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	value, ok := f.values[key]

	return bytes.Clone(value), ok
}

func (f *deferred) all() (pairs []pair) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, key := range slices.Sorted(maps.Keys(f.values)) {
		pairs = append(pairs, pair{key, f.values[key]})
	}

	return pairs
}

// written drops the values that have not changed since they were put into a committed transaction.
func (f *deferred) written(pairs []pair) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, p := range pairs {
		if bytes.Equal(f.values[p.key], p.value) {
			delete(f.values, p.key)
		}
	}
}

// flush returns once the value of a key is on disk.
func (d *disk) flush(key string, spare int64) error {
	if _, pending := d.deferred.get(key); !pending {
		return nil
	}

	return d.writeSparing("writing "+key, spare, func(*bbolt.Tx) error { return nil })
}

func putStable(tx *bbolt.Tx, pairs []pair) error {
	for _, p := range pairs {
		if err := tx.Bucket([]byte(bucketStable)).Put([]byte(p.key), seal([]byte(p.key), bytes.Clone(p.value))); err != nil {
			return fmt.Errorf("%s: %w", p.key, err)
		}
	}

	return nil
}
