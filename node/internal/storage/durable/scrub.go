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
	"sync/atomic"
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

// A scrubber finds and repairs damage. It checks suspects and swaps ahead of its paced passes.
type scrubber struct {
	*backend

	pending    *pendingWrites
	rebuilds   rebuilds
	unverified atomic.Bool // [Writer.VerifyHeld] could not compare the store with memory
	wake       chan struct{}

	mu       sync.Mutex // guards the fields below
	suspects map[segue.ShardID]bool
	running  map[segue.ShardID]bool // the former suspects that are not intact yet
	swaps    map[segue.ShardID]segue.SessionID
}

func newScrubber(pending *pendingWrites) *scrubber {
	return &scrubber{
		backend: pending.backend, pending: pending, wake: make(chan struct{}, 1),
		suspects: map[segue.ShardID]bool{}, running: map[segue.ShardID]bool{}, swaps: map[segue.ShardID]segue.SessionID{},
	}
}

// markIntact notes that a shard is intact.
func (sc *scrubber) markIntact(shard segue.ShardID) {
	sc.mu.Lock()
	defer sc.mu.Unlock()

	delete(sc.running, shard)
	wake.Signal(sc.wake) // it may be suspected again
}

// suspect has a shard of an embedded store checked soon, and again until it is intact.
func (sc *scrubber) suspect(shard segue.ShardID) {
	if sc.shared() || uint32(shard) >= sc.Cluster.Shards() {
		return
	}

	sc.mu.Lock()
	defer sc.mu.Unlock()

	sc.suspects[shard] = true
	wake.Signal(sc.wake)
}

// verifyCopy implements [handoff.Storage].Verify.
func (sc *scrubber) verifyCopy(shard segue.ShardID, id segue.SessionID) {
	sc.mu.Lock()
	defer sc.mu.Unlock()

	sc.swaps[shard] = id
	wake.Signal(sc.wake)
}

// Scrub checks an embedded store until ctx is done.
func (sc *scrubber) Scrub(ctx context.Context) {
	select {
	case <-sc.ready:
	case <-ctx.Done():
		return
	}

	var group sync.WaitGroup
	defer group.Wait()

	group.Go(func() {
		for wait := scrubAfter; clock.Pause(ctx, wait); wait = scrubRest {
			sc.scrubAll(ctx)
		}
	})

	for {
		sc.mu.Lock()
		for shard, id := range sc.swaps {
			group.Go(func() { sc.verifySwap(ctx, shard, id) })
		}

		for shard := range sc.suspects {
			if !sc.running[shard] {
				sc.running[shard] = true
				delete(sc.suspects, shard)
				group.Go(func() { sc.repairShard(ctx, shard) })
			}
		}

		clear(sc.swaps)
		sc.mu.Unlock()

		select {
		case <-sc.wake:
		case <-ctx.Done():
			return
		}
	}
}

// scrubAll makes one paced pass.
func (sc *scrubber) scrubAll(ctx context.Context) {
	read := 0
	pace := func(size int) {
		read += size
		if read >= scrubStep {
			clock.Pause(ctx, time.Duration(read)*time.Second/scrubRate)
			read = 0
		}
	}

	rebuilt := sc.rebuilds.done.Load()
	intact := sc.readRebuilding(ctx, func() error { return cmp.Or(sc.checkFiles(ctx, pace), sc.checkMeta(ctx)) }) == nil

	for shard := range segue.ShardID(sc.Cluster.Shards()) {
		if err := sc.checkShard(ctx, shard, pace); err != nil && ctx.Err() == nil {
			intact = false

			sc.suspect(shard)
		}
	}

	if intact && sc.rebuilds.done.Load() == rebuilt {
		sc.deleteSetAside(ctx)
	}
}

// checkFiles repairs the damage that the page cache hides from the checks of records.
func (sc *scrubber) checkFiles(ctx context.Context, pace func(size int)) error {
	if sc.file() == nil {
		return nil
	}

	return sc.file().Scrub(ctx, pace, func() {
		sc.Log.WarnContext(ctx, "repaired a damaged page of the store from the page cache; check the disk")
		sc.Repaired(FromMemory)
	})
}

// checkMeta has this incarnation's registration written again if the store's metadata is damaged.
func (sc *scrubber) checkMeta(ctx context.Context) error {
	for _, key := range [][]byte{nodeKey(sc.Cluster.ID()), sc.startKey(sc.Cluster.Inc()), sc.positionKey(0)} {
		if _, err := (boundedReader{sc.Store}).Get(ctx, metaShard, key); errors.Is(err, store.ErrDamaged) {
			sc.pending.enqueue(&job{enrols: true})

			return err
		}
	}

	return nil
}

// deleteSetAside deletes the files that rebuilds have replaced, once every shard is served without an unaccepted loss.
// Until then a specialist may still recover records from them.
func (sc *scrubber) deleteSetAside(ctx context.Context) {
	if sc.file() == nil || len(sc.file().SetAside()) == 0 {
		return
	}

	shards := make([]segue.ShardID, sc.Cluster.Shards())
	for i := range shards {
		shards[i] = segue.ShardID(i)
	}

	successors := sc.Retainer.Successors(ctx, shards)

	for _, shard := range shards {
		next := disposal.Successor{Admitted: successors[shard].Admitted, Lossy: successors[shard].Lossy}
		if !disposal.Judge(disposal.Evidence{Successor: next}).Valid() {
			return
		}
	}

	if err := sc.file().DeleteSetAside(ctx); err != nil {
		sc.Log.WarnContext(ctx, "failed to delete a damaged store file", "err", err)
	}
}

// repairShard checks a shard until it is intact. While the store cannot read it, that is a fault of the store.
func (sc *scrubber) repairShard(ctx context.Context, shard segue.ShardID) {
	backoff := clock.Backoff{Min: minRetry, Max: maxRepairRetry}

	clock.Pause(ctx, minRetry) // the host may still be encoding the processes that the last check has mended

	for reported := false; ; {
		err := sc.checkShard(ctx, shard, nil)

		if unreadable := broken(err) && !errors.Is(err, errUnrepaired); unreadable {
			reported, backoff.Max = true, rebuildRetry
			_ = sc.reportUnreadable(ctx, shard, shard, err) // no caller waits for the fault
		} else if reported {
			reported = false
			sc.health.setUnreadable(shard, nil)
		}

		if err == nil {
			sc.markIntact(shard)
		}

		if err == nil || !backoff.Wait(ctx) {
			return
		}
	}
}

// makeIntact checks a shard until it is intact, for a few seconds at most.
func (sc *scrubber) makeIntact(ctx context.Context, shard segue.ShardID) error {
	backoff := clock.Backoff{Min: minRetry, Max: maxRetry}

	err := sc.checkShard(ctx, shard, nil)
	for round := 1; err != nil && round < verifyRounds && backoff.Wait(ctx); round++ {
		err = sc.checkShard(ctx, shard, nil)
	}

	return err
}

// verifySwap tells the driver whether the copy of a mirror is intact, after any repairs.
func (sc *scrubber) verifySwap(ctx context.Context, shard segue.ShardID, id segue.SessionID) {
	switch err := sc.makeIntact(ctx, shard); {
	case ctx.Err() != nil:
	case err != nil:
		sc.suspect(shard)
		sc.Lifecycle.Driver().Verified(shard, id, err.Error())
	default:
		sc.Lifecycle.Driver().Verified(shard, id, "")
	}
}

// checkShard reads a stored shard, and starts to repair its damaged processes. It returns nil only if it found none. Without
// pace, it counts as one of the concurrent reads.
func (sc *scrubber) checkShard(ctx context.Context, shard segue.ShardID, pace func(size int)) error {
	var (
		damaged []segue.Address
		holed   bool
	)

	rebuilt := sc.rebuilds.done.Load()

	err := sc.readRebuilding(ctx, func() (err error) {
		_, holed, err = sc.marker(ctx, shard)
		if err == nil {
			damaged, err = sc.findDamaged(ctx, shard, holed, pace)
		}

		return err
	})
	if err != nil {
		return err
	}

	for _, addr := range damaged {
		if needed, failure := sc.mend(ctx, shard, addr); errors.Is(failure, errTwinAway) {
			return failure
		} else if needed {
			err = errUnrepaired
		}
	}

	switch {
	case err != nil:
		return cmp.Or(sc.pending.flushBounded(ctx), err)
	case rebuilt != sc.rebuilds.done.Load():
		return errUnrepaired
	case holed:
		err = sc.closeShard(ctx, shard, rebuilt)
	}

	if err == nil {
		sc.rebuilds.holed.CompareAndDelete(shard, rebuilt)
	}

	return err
}

// closeShard removes the mark of a holed shard that has all its processes again.
func (sc *scrubber) closeShard(ctx context.Context, shard segue.ShardID, rebuilt uint64) error {
	d := sc.Lifecycle.Driver()

	if d.Remark(shard) {
		write := handoff.Write{Op: handoff.WriteClaim, Shard: shard, Home: shard}
		sc.pending.enqueue(&job{Write: write, ops: []store.Op{deleteHoled()}, unlessRebuilt: new(rebuilt)})

		return sc.pending.flushBounded(ctx)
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
func (sc *scrubber) findDamaged(ctx context.Context, shard segue.ShardID, holed bool, pace func(size int)) ([]segue.Address, error) {
	due := versions{} // the least versions that the store must have; the scan removes those that it has

	sc.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		if holed {
			r.Each(func(addr segue.Address, _ handoff.Mode, _ uint64) { due[addr] = 0 })
			r.EachApart(func(addr segue.Address) { due[addr] = 0 })
		}

		r.EachPassive(func(addr segue.Address, ver uint64) { due[addr] = ver })
	})

	if holed {
		if err := sc.pending.flushBounded(ctx); err != nil {
			return nil, err
		}
	}

	if pace == nil {
		select {
		case sc.reads <- struct{}{}:
			defer func() { <-sc.reads }()
		case <-ctx.Done():
			return nil, ctx.Err()
		}

		if !holed && sc.looksIntact(ctx, shard, due) {
			return nil, nil
		}
	}

	err := sc.scan(ctx, shard, store.Query{Prefix: []byte(processPrefix), MaxBytes: scrubStep}, func(p *storedProcess) error {
		if sc.damaged(p, due[p.addr], holed) {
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
func (sc *scrubber) damaged(p *storedProcess, due uint64, holed bool) bool {
	if !holed && due == 0 {
		return p.damage != nil
	}

	s, err := sc.revive(p)
	if err != nil {
		return !errors.Is(err, handoff.ErrEntryFormat)
	}

	return s.Record.Ver < due
}

// looksIntact reports whether a shard passes its checksums and has the due processes. It does not compare their versions, and
// so is much faster than a scan. Each swap waits for it.
func (sc *scrubber) looksIntact(ctx context.Context, shard segue.ShardID, due versions) bool {
	missing := len(due)

	visit := func(key []byte) {
		if missing > 0 && bytes.HasPrefix(key, []byte(processPrefix)) && bytes.IndexByte(key, 0) == len(key)-1 {
			addr, _, _ := splitKey(key)
			if _, isDue := due[addr]; isDue {
				missing--
			}
		}
	}

	return sc.file() != nil && sc.file().Verify(ctx, shard, visit) == nil && missing == 0
}
