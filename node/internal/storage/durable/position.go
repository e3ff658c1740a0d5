package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// A position is the sequence number of a store commit of one incarnation. Each commit writes its position to the
// store, and the node also publishes it in the Raft log. After a rewind, the store's position is the lower of the
// two.
//
// In a shared store, a commit deletes the key of its predecessor and writes its own. A commit that
// follows a rewind therefore leaves the last surviving key in place, and cannot hide the gap.
type position uint64

const (
	positionFile = "store-position"

	publishEvery = time.Second            // minimum interval at which one node publishes its position
	publishGap   = 100 * time.Millisecond // mean interval between publications in the whole cluster

	// Positions are spread over shards, because a shared store locks each shard that is written.
	positionShards = 4096
)

// The types of store in positionFile.
const (
	sharedPosition   = "s"
	embeddedPosition = "e"
)

func (be *backend) positionType() string {
	if be.shared() {
		return sharedPosition
	}

	return embeddedPosition
}

// recordedPosition returns how far an incarnation is known to have written, or 0.
func recordedPosition(t *ownership.Table, inc segue.Incarnation) position {
	return position(notes.StorePosition.Of(inc).Read(t).Value.Commit)
}

func (be *backend) positionShard(inc segue.Incarnation) segue.ShardID {
	if !be.shared() {
		return metaShard
	}

	return sharedPositionShard(inc)
}

func sharedPositionShard(inc segue.Incarnation) segue.ShardID {
	return metaShard + 1 + segue.ShardID(inc%positionShards)
}

// startKey returns the prefix of an incarnation's position keys. It is itself a key, which commits leave in place.
func (be *backend) startKey(inc segue.Incarnation) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{classPosition}, be.binding.ID[:]...), uint64(inc))
}

func (be *backend) positionKey(p position) []byte {
	if !be.shared() { // an embedded store cannot go back in time while it is open
		p = 0
	}

	return binary.BigEndian.AppendUint64(be.startKey(be.Cluster.Inc()), uint64(p))
}

// advance returns the changes that store a position. With restart, they replace all earlier ones.
func (be *backend) advance(p position, restart bool) store.Batch {
	b := store.Batch{Shard: be.positionShard(be.Cluster.Inc())}

	switch start := be.startKey(be.Cluster.Inc()); {
	case restart:
		b.Ops = append(b.Ops, store.DeletePrefix(start), store.Put(start, []byte(keepsCoverage)))
	case be.shared():
		b.Ops = append(b.Ops, store.Delete(be.positionKey(p-1)))
	}

	b.Ops = append(b.Ops, store.Put(be.positionKey(p), binary.BigEndian.AppendUint64(nil, uint64(p))))

	return b
}

// storedPosition returns the position up to which the store has all commits of an incarnation, and
// whether it has any later ones.
func (be *backend) storedPosition(ctx context.Context, inc segue.Incarnation) (p position, gap bool, err error) {
	start := be.startKey(inc)

	page, err := boundedReader{be.Store}.Scan(ctx, be.positionShard(inc), store.Query{Prefix: start, Limit: 3})
	if _, damaged := errors.AsType[*store.DamagedError](err); err != nil && !damaged {
		return 0, false, err
	}

	found := page.Records
	if len(found) < 2 || !bytes.Equal(found[0].Key, start) || len(found[1].Value) != 8 {
		return 0, len(found) > 0, nil
	}

	return position(binary.BigEndian.Uint64(found[1].Value)), len(found) > 2, nil
}

// intact reports whether the store has all commits of an incarnation that is known to have reached
// a position.
func (be *backend) intact(ctx context.Context, inc segue.Incarnation, known position) (bool, error) {
	p, gap, err := be.storedPosition(ctx, inc)

	return p >= known && !gap, err
}

// expiredPositions returns the deletions of the positions that the cluster no longer records.
func (be *backend) expiredPositions(ctx context.Context, t *ownership.Table) (store.Batch, error) {
	b := store.Batch{Shard: be.positionShard(be.Cluster.Inc())}
	size := len(be.startKey(0))

	for record, err := range store.All(ctx, be.Store, b.Shard, store.Query{Prefix: []byte{classPosition}, KeysOnly: true}) {
		if err != nil {
			return b, err
		}

		if len(record.Key) < size {
			continue
		}

		inc := segue.Incarnation(binary.BigEndian.Uint64(record.Key[size-8:]))
		if !bytes.HasPrefix(record.Key, be.startKey(inc)) ||
			(inc < be.Cluster.Inc() && recordedPosition(t, inc) == 0 && !isMember(t, inc)) {
			b.Ops = append(b.Ops, store.Delete(record.Key))
		}
	}

	return b, nil
}

func isMember(t *ownership.Table, inc segue.Incarnation) bool {
	for _, m := range t.Members {
		if m.Inc == inc && !m.Fenced {
			return true
		}
	}

	return false
}

// reached notes a finished commit, and writes its position to the data directory without a sync. Positions are
// published only periodically, so after a crash the file usually has a newer one than the Raft log.
func (c *committer) reached(p position) {
	c.position.Store(uint64(p))

	if c.savedPosition == nil {
		return
	}

	id := c.Cluster.ID()
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(id[:], uint64(c.Cluster.Inc())), uint64(p))
	_, _ = c.savedPosition.WriteAt(append(b, c.positionType()...), 0) // on failure, the published position still applies
}

// recordSavedPosition gives the cluster the position that the previous start left in the data
// directory, and opens that file for this start.
func (c *committer) recordSavedPosition(ctx context.Context) error {
	if c.DataDir == "" || c.savedPosition != nil {
		return nil
	}

	path, id := filepath.Join(c.DataDir, positionFile), c.Cluster.ID()
	saved, _ := os.ReadFile(filepath.Clean(path)) // it is absent at the first start

	if numbers, own := bytes.CutPrefix(saved, id[:]); own && len(numbers) == 16+len(sharedPosition) {
		inc := segue.Incarnation(binary.BigEndian.Uint64(numbers))
		p := notes.Position{Commit: binary.BigEndian.Uint64(numbers[8:]), Shared: string(numbers[16:]) == sharedPosition}

		if err := notes.StorePosition.Of(inc).Set(ctx, c.Cluster, p); err != nil {
			return err
		}
	}

	file, err := os.OpenFile(filepath.Clean(path), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		c.Log.WarnContext(ctx, "failed to open the file for the store's position", "err", err)
	}

	c.savedPosition = file

	return nil
}

// publish periodically updates this incarnation's notes in the Raft log, such as its position, until ctx is done.
func (w *Writer) publish(ctx context.Context) {
	for wait := time.Duration(0); clock.Pause(ctx, wait); {
		if err := w.record(ctx); err != nil {
			w.Log.DebugContext(ctx, "failed to record the store's position", "err", err)
		}

		w.confirmRepairs(ctx)

		if err := w.declareReplaceable(ctx); err != nil {
			w.Log.DebugContext(ctx, "failed to record whether the node is replaceable", "err", err)
		}

		w.Cluster.Table(func(t *ownership.Table) { wait = max(publishEvery, time.Duration(len(t.Members))*publishGap) })
	}
}

// record publishes this incarnation's position and the last rewind that it found, if they have changed.
func (w *Writer) record(ctx context.Context) error {
	self := w.Cluster.Inc()

	if r := w.lastRewind.Load(); r != nil {
		if err := notes.StoreRewind.Of(self).Set(ctx, w.Cluster, *r); err != nil {
			return err
		}
	}

	return notes.StorePosition.Of(self).Set(ctx, w.Cluster, notes.Position{Commit: w.position.Load(), Shared: w.shared()})
}
