// Package memstore is a [store.Store] in memory, for tests and simulations. It models the
// time that a sync takes, power loss, write and read failures, and damaged records. It starts
// no goroutines and works inside a testing/synctest bubble.
package memstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/google/btree"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

// Config describes a [Disk].
type Config struct {
	Shared   bool          // model a database that all nodes use, instead of one node's disk
	SyncTime time.Duration // how long a write is visible but not yet durable
}

// Faults are the failures that a [Disk] injects. The zero value injects none.
type Faults struct {
	Read     error // returned by Cluster, Get and Scan
	Write    error // returned by Bind and Write, which change nothing
	Ack      error // returned by Write after it has taken effect
	SkipSync bool  // Write returns without syncing, so that a crash drops acknowledged data
}

// A Disk holds the data, and outlives the stores that are opened on it.
type Disk struct {
	cfg Config

	mu      sync.Mutex
	faults  Faults
	visible contents
	durable contents
	boot    uint64 // number of crashes
}

type contents struct {
	version uint64
	binding store.Binding
	tokens  map[segue.ShardID]segue.Token // replaced, never modified
	records *btree.BTreeG[record]         // copy-on-write
}

type record struct {
	shard   segue.ShardID
	key     string
	value   []byte
	damaged bool
}

func (c contents) clone() contents {
	c.records = c.records.Clone()

	return c
}

// New returns an empty disk.
func New(cfg Config) *Disk {
	records := btree.NewG(8, func(a, b record) bool { return a.shard < b.shard || (a.shard == b.shard && a.key < b.key) })
	d := &Disk{cfg: cfg, visible: contents{records: records}}
	d.durable = d.visible.clone()

	return d
}

// Open returns a new connection to the disk.
func (d *Disk) Open() *Store {
	d.mu.Lock()
	defer d.mu.Unlock()

	return &Store{disk: d, boot: d.boot}
}

// Inject replaces the disk's faults.
func (d *Disk) Inject(f Faults) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.faults = f
}

// Crash simulates a power loss. It drops unsynced writes and closes all open stores.
func (d *Disk) Crash() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.boot++
	d.visible = d.durable.clone()
}

// Backup copies the synced contents of the disk. Calling restore returns the disk to that copy
// while its stores stay open, like a failover to a lagging replica.
func (d *Disk) Backup() (restore func()) {
	d.mu.Lock()
	defer d.mu.Unlock()

	saved := d.durable.clone()

	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()

		saved.version = d.visible.version + 1
		d.visible, d.durable = saved.clone(), saved.clone()
	}
}

// Damage makes a record fail its checksum, and reports whether the record exists.
func (d *Disk) Damage(shard segue.ShardID, key []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	found := false

	for _, c := range []contents{d.visible, d.durable} {
		if r, ok := c.records.Get(record{shard: shard, key: string(key)}); ok {
			r.damaged, found = true, true
			c.records.ReplaceOrInsert(r)
		}
	}

	return found
}

// A Store is a connection to a [Disk].
type Store struct {
	disk *Disk
	boot uint64

	// Guarded by the disk's lock.
	bound  store.Cluster
	closed bool
}

var _ store.Store = (*Store)(nil)

// Shared implements [store.Store].
func (s *Store) Shared() bool { return s.disk.cfg.Shared }

// Close implements [store.Store].
func (s *Store) Close() error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()

	s.closed = true

	return nil
}

// locked runs f under the disk's lock, if the store is usable.
func (s *Store) locked(ctx context.Context, f func(d *Disk) error) error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()

	if s.closed || s.boot != s.disk.boot {
		return fmt.Errorf("%w: it is closed", store.ErrUnavailable)
	}

	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}

	return f(s.disk)
}

// Bind implements [store.Store].
func (s *Store) Bind(ctx context.Context, c store.Cluster) error {
	return s.locked(ctx, func(d *Disk) error {
		next, err := d.visible.binding.Bind(c, d.visible.records.Len() == 0)
		err = errors.Join(err, d.faults.Write)
		if err != nil {
			return err
		}

		if next.Current != d.visible.binding.Current {
			d.visible.binding, d.visible.tokens = next, nil
			d.visible.version++
			d.durable = d.visible.clone()
		}

		s.bound = c

		return nil
	})
}

// Write implements [store.Store].
func (s *Store) Write(ctx context.Context, batches []store.Batch) error {
	var (
		written contents
		faults  Faults
	)

	err := s.locked(ctx, func(d *Disk) error {
		err := s.apply(batches)
		written, faults = d.visible.clone(), d.faults

		return err
	})
	if err != nil {
		return err
	}

	if faults.SkipSync {
		return faults.Ack
	}

	if wait := s.disk.cfg.SyncTime; wait > 0 {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}

	return s.locked(ctx, func(d *Disk) error {
		if written.version > d.durable.version {
			d.durable = written
		}

		return faults.Ack
	})
}

func (s *Store) apply(batches []store.Batch) error {
	c := &s.disk.visible

	switch err := errors.Join(store.Validate(batches), s.disk.faults.Write); {
	case err != nil:
		return err
	case s.bound == store.Cluster{}:
		return fmt.Errorf("%w: Write before Bind", store.ErrInvalid)
	case s.bound != c.binding.Current:
		return store.ErrSuperseded
	}

	raised, err := store.Fence(batches, c.tokens)
	if err != nil {
		return err
	}

	if len(raised) > 0 {
		tokens := make(map[segue.ShardID]segue.Token, len(c.tokens))
		maps.Copy(tokens, c.tokens)
		maps.Copy(tokens, raised)
		c.tokens = tokens
	}

	c.version++

	for _, b := range batches {
		for _, op := range b.Ops {
			c.change(b.Shard, op)
		}
	}

	return nil
}

func (c contents) change(shard segue.ShardID, op store.Op) {
	switch op.Kind {
	case store.OpPut:
		c.records.ReplaceOrInsert(record{shard: shard, key: string(op.Key), value: bytes.Clone(op.Value)})
	case store.OpDelete:
		c.records.Delete(record{shard: shard, key: string(op.Key)})
	case store.OpDeleteRange:
		c.clone().ascend(shard, op.Key, op.End, func(r record) bool {
			c.records.Delete(r)

			return true
		})
	}
}

func (c contents) ascend(shard segue.ShardID, start, end []byte, visit func(record) bool) {
	c.records.AscendGreaterOrEqual(record{shard: shard, key: string(start)}, func(r record) bool {
		return r.shard == shard && (len(end) == 0 || r.key < string(end)) && visit(r)
	})
}

func (s *Store) read(ctx context.Context, f func(c contents) error) error {
	return s.locked(ctx, func(d *Disk) error {
		if d.faults.Read != nil {
			return d.faults.Read
		}

		return f(d.visible)
	})
}

// Cluster implements [store.Reader].
func (s *Store) Cluster(ctx context.Context) (current store.Cluster, err error) {
	err = s.read(ctx, func(c contents) error {
		current = c.binding.Current

		return nil
	})

	return current, err
}

// Get implements [store.Reader].
func (s *Store) Get(ctx context.Context, shard segue.ShardID, key []byte) (value []byte, err error) {
	err = s.read(ctx, func(c contents) error {
		r, ok := c.records.Get(record{shard: shard, key: string(key)})
		if !ok {
			return store.ErrNotFound
		}

		if r.damaged {
			return &store.DamagedError{Shard: shard, Key: []byte(r.key)}
		}

		value = bytes.Clone(r.value)

		return nil
	})

	return value, err
}

// Scan implements [store.Reader].
func (s *Store) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (page store.Page, err error) {
	start, end := q.Bounds()
	records, size := q.Limits()

	err = s.read(ctx, func(c contents) (err error) {
		c.ascend(shard, start, end, func(r record) bool {
			switch {
			case len(page.Records) >= records || size <= 0:
				page.More = true
			case q.KeysOnly:
				page.Records = append(page.Records, store.Record{Key: []byte(r.key)})
			case r.damaged:
				err = &store.DamagedError{Shard: shard, Key: []byte(r.key)}
			default:
				page.Records = append(page.Records, store.Record{Key: []byte(r.key), Value: bytes.Clone(r.value)})
				size -= len(r.value)
			}

			return !page.More && err == nil
		})

		return err
	})

	return page, err
}
