package durable

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/wake"
	"github.com/segue-cluster/segue/store"
)

// The scrub reads the embedded store and repairs what fails its checksum. See docs/internals/durability.md#damage.

const (
	scrubAfter   = time.Minute      // uptime at the first pass
	scrubRest    = 10 * time.Minute // between two passes
	scrubRate    = 2 << 20          // bytes per second
	scrubStep    = 256 << 10        // bytes between two pauses
	processBytes = 256              // what a process counts in addition to its records

	verifyRounds   = 8 // checks of a copy that a swap or a stop waits for
	maxRepairRetry = time.Minute
)

var errUnrepaired = fmt.Errorf("%w, and no intact copy was found", store.ErrDamaged)

// scrubQueue holds the shards that are checked ahead of the paced scrub.
type scrubQueue struct {
	wake chan struct{}

	mu       sync.Mutex // guards the fields below
	suspects map[segue.ShardID]bool
	running  map[segue.ShardID]bool // the former suspects that are not intact yet
	swaps    map[segue.ShardID]segue.SessionID
}

// finish notes that a shard is intact.
func (q *scrubQueue) finish(shard segue.ShardID) {
	q.mu.Lock()
	defer q.mu.Unlock()

	delete(q.running, shard)
	wake.Signal(q.wake) // it may be suspected again
}

// suspect has a shard of an embedded store checked soon, and again until it is intact.
func (w *Writer) suspect(shard segue.ShardID) {
	if w.shared() || uint32(shard) >= w.Cluster.Shards() {
		return
	}

	w.scrub.mu.Lock()
	defer w.scrub.mu.Unlock()

	w.scrub.suspects[shard] = true
	wake.Signal(w.scrub.wake)
}

// verifyCopy implements [handoff.Storage].Verify.
func (w *Writer) verifyCopy(shard segue.ShardID, id segue.SessionID) {
	w.scrub.mu.Lock()
	defer w.scrub.mu.Unlock()

	w.scrub.swaps[shard] = id
	wake.Signal(w.scrub.wake)
}

// Scrub checks an embedded store until ctx is done.
func (w *Writer) Scrub(ctx context.Context) {
	select {
	case <-w.ready:
	case <-ctx.Done():
		return
	}

	var group sync.WaitGroup
	defer group.Wait()

	group.Go(func() {
		for wait := scrubAfter; clock.Pause(ctx, wait); wait = scrubRest {
			w.scrubAll(ctx)
		}
	})

	for {
		w.scrub.mu.Lock()
		for shard, id := range w.scrub.swaps {
			group.Go(func() { w.verifySwap(ctx, shard, id) })
		}

		for shard := range w.scrub.suspects {
			if !w.scrub.running[shard] {
				w.scrub.running[shard] = true
				delete(w.scrub.suspects, shard)
				group.Go(func() { w.repairShard(ctx, shard) })
			}
		}

		clear(w.scrub.swaps)
		w.scrub.mu.Unlock()

		select {
		case <-w.scrub.wake:
		case <-ctx.Done():
			return
		}
	}
}

// scrubAll makes one paced pass.
func (w *Writer) scrubAll(ctx context.Context) {
	read := 0
	pace := func(size int) {
		read += size
		if read >= scrubStep {
			clock.Pause(ctx, time.Duration(read)*time.Second/scrubRate)
			read = 0
		}
	}

	rebuilt := w.rebuilds.done.Load()
	intact := w.readRebuilding(ctx, func() error { return cmp.Or(w.checkFiles(ctx, pace), w.checkMeta(ctx)) }) == nil

	for shard := range segue.ShardID(w.Cluster.Shards()) {
		if err := w.checkShard(ctx, shard, pace); err != nil && ctx.Err() == nil {
			intact = false

			w.suspect(shard)
		}
	}

	if intact && w.rebuilds.done.Load() == rebuilt {
		w.deleteSetAside(ctx)
	}
}

// checkFiles repairs the damage that the page cache hides from the checks of records.
func (w *Writer) checkFiles(ctx context.Context, pace func(size int)) error {
	if w.file() == nil {
		return nil
	}

	return w.file().Scrub(ctx, pace, func() { w.repairedPage(ctx) })
}

// checkPages is [Writer.checkFiles] for one shard, without pauses.
func (w *Writer) checkPages(ctx context.Context, shard segue.ShardID) error {
	if w.file() == nil {
		return nil
	}

	return w.file().ScrubShard(ctx, shard, func() { w.repairedPage(ctx) })
}

func (w *Writer) repairedPage(ctx context.Context) {
	w.Log.WarnContext(ctx, "repaired a damaged page of the store from the page cache; check the disk")
	w.Repaired(FromMemory)
}

// checkMeta has this incarnation's registration written again if the store's metadata is damaged.
func (w *Writer) checkMeta(ctx context.Context) error {
	for _, key := range [][]byte{nodeKey(w.Cluster.ID()), w.startKey(w.Cluster.Inc()), w.positionKey(0)} {
		if _, err := (boundedReader{w.Store}).Get(ctx, metaShard, key); errors.Is(err, store.ErrDamaged) {
			w.enqueue(&job{enrols: true})

			return err
		}
	}

	return nil
}

// deleteSetAside deletes the files that rebuilds have replaced, once every shard is served without an unaccepted loss.
// Until then a specialist may still recover records from them.
func (w *Writer) deleteSetAside(ctx context.Context) {
	if w.file() == nil || len(w.file().SetAside()) == 0 {
		return
	}

	shards := make([]segue.ShardID, w.Cluster.Shards())
	for i := range shards {
		shards[i] = segue.ShardID(i)
	}

	successors := w.Retainer.Successors(ctx, shards)

	for _, shard := range shards {
		next := disposal.Successor{Admitted: successors[shard].Admitted, Lossy: successors[shard].Lossy}
		if !disposal.Judge(disposal.Evidence{Successor: next}).Valid() {
			return
		}
	}

	if err := w.file().DeleteSetAside(ctx); err != nil {
		w.Log.WarnContext(ctx, "failed to delete a damaged store file", "err", err)
	}
}

// repairShard checks a shard until it is intact. While the store cannot read it, that is a fault of the store.
func (w *Writer) repairShard(ctx context.Context, shard segue.ShardID) {
	backoff := clock.Backoff{Min: minRetry, Max: maxRepairRetry}

	clock.Pause(ctx, minRetry) // the host may still be encoding the processes that the last check has mended

	for reported := false; ; {
		err := w.checkShard(ctx, shard, nil)

		if unreadable := broken(err) && !errors.Is(err, errUnrepaired); unreadable {
			reported, backoff.Max = true, rebuildRetry
			_ = w.reportUnreadable(ctx, shard, shard, err) // no caller waits for the fault
		} else if reported {
			reported = false
			w.health.setUnreadable(shard, nil)
		}

		if err == nil {
			w.scrub.finish(shard)
		}

		if err == nil || !backoff.Wait(ctx) {
			return
		}
	}
}

// makeIntact checks a shard until it is intact, for a few seconds at most.
func (w *Writer) makeIntact(ctx context.Context, shard segue.ShardID) error {
	backoff := clock.Backoff{Min: minRetry, Max: maxRetry}

	err := w.checkShard(ctx, shard, nil)
	for round := 1; err != nil && round < verifyRounds && backoff.Wait(ctx); round++ {
		err = w.checkShard(ctx, shard, nil)
	}

	return err
}

// verifySwap tells the driver whether the copy of a mirror is intact, after any repairs.
func (w *Writer) verifySwap(ctx context.Context, shard segue.ShardID, id segue.SessionID) {
	switch err := w.makeIntact(ctx, shard); {
	case ctx.Err() != nil:
	case err != nil:
		w.suspect(shard)
		w.Lifecycle.Driver().Verified(shard, id, err.Error())
	default:
		w.Lifecycle.Driver().Verified(shard, id, "")
	}
}

// checkShard reads a stored shard, and starts to repair its damaged processes. It returns nil only if it found none. Without
// pace, it counts as one of the concurrent reads.
func (w *Writer) checkShard(ctx context.Context, shard segue.ShardID, pace func(size int)) error {
	var (
		damaged []segue.Address
		holed   bool
	)

	rebuilt := w.rebuilds.done.Load()

	err := w.readRebuilding(ctx, func() (err error) {
		_, holed, err = w.marker(ctx, shard)
		if err == nil {
			damaged, err = w.findDamaged(ctx, shard, holed, pace)
		}

		return err
	})
	if err != nil {
		return err
	}

	for _, addr := range damaged {
		if needed, failure := w.mend(ctx, shard, addr); errors.Is(failure, errTwinAway) {
			return failure
		} else if needed {
			err = errUnrepaired
		}
	}

	switch {
	case err != nil:
		return cmp.Or(w.flushBounded(ctx), err)
	case rebuilt != w.rebuilds.done.Load():
		return errUnrepaired
	case holed:
		err = w.closeShard(ctx, shard, rebuilt)
	}

	if err == nil {
		w.rebuilds.holed.CompareAndDelete(shard, rebuilt)
	}

	return err
}

// closeShard removes the mark of a holed shard that has all its processes again.
func (w *Writer) closeShard(ctx context.Context, shard segue.ShardID, rebuilt uint64) error {
	d := w.Lifecycle.Driver()

	if d.Remark(shard) {
		write := handoff.Write{Op: handoff.WriteClaim, Shard: shard, Home: shard}
		w.enqueue(&job{Write: write, ops: []store.Op{deleteHoled()}, unlessRebuilt: new(rebuilt)})

		return w.flushBounded(ctx)
	}

	var err error

	d.Inspect(shard, func(r *handoff.Replica) {
		if holds, _ := r.Holds(); holds { // a load or a handoff is under way; any other copy is cleared before its next use
			err = errUnrepaired
		}
	})

	return err
}

// findDamaged returns the processes whose records fail their checksums, and the passive ones that the store lacks in their
// version. In a holed shard it returns all that are missing or incomplete.
func (w *Writer) findDamaged(ctx context.Context, shard segue.ShardID, holed bool, pace func(size int)) ([]segue.Address, error) {
	due := versions{} // the least versions that the store must have; the scan removes those that it has

	w.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		if holed {
			r.Each(func(addr segue.Address, _ handoff.Mode, _ uint64) { due[addr] = 0 })
			r.EachApart(func(addr segue.Address) { due[addr] = 0 })
		}

		r.EachPassive(func(addr segue.Address, ver uint64) { due[addr] = ver })
	})

	if holed {
		if err := w.flushBounded(ctx); err != nil {
			return nil, err
		}
	}

	if pace == nil {
		select {
		case w.reads <- struct{}{}:
			defer func() { <-w.reads }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}

		if err := w.checkPages(ctx, shard); err != nil {
			return nil, err
		}

		if !holed && w.looksIntact(ctx, shard, due) {
			return nil, nil
		}
	}

	err := w.scan(ctx, shard, store.Query{Prefix: []byte(processPrefix), MaxBytes: scrubStep}, func(p *storedProcess) error {
		if w.damaged(p, due[p.addr], holed) {
			due[p.addr] = 0
		} else {
			delete(due, p.addr)
		}

		if pace != nil {
			pace(p.size + processBytes)
		}

		return nil
	})

	return slices.Collect(maps.Keys(due)), err
}

// damaged reports whether a stored process fails its checksums. In a holed shard, or if a version is due, its chain must also
// be whole.
func (w *Writer) damaged(p *storedProcess, due uint64, holed bool) bool {
	if !holed && due == 0 {
		return p.damage != nil
	}

	s, err := w.revive(p)
	if err != nil {
		return !errors.Is(err, handoff.ErrEntryFormat)
	}

	return s.Record.Ver < due
}

// looksIntact reports whether a shard passes its checksums and has the due processes. It does not compare their versions, and
// so is much faster than a scan. Each swap waits for it.
func (w *Writer) looksIntact(ctx context.Context, shard segue.ShardID, due versions) bool {
	missing := len(due)

	visit := func(key []byte) {
		if missing > 0 && bytes.HasPrefix(key, []byte(processPrefix)) && bytes.IndexByte(key, 0) == len(key)-1 {
			addr, _, _ := splitKey(key)
			if _, isDue := due[addr]; isDue {
				missing--
			}
		}
	}

	return w.file() != nil && w.file().Verify(ctx, shard, visit) == nil && missing == 0
}
