package durable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A node that stops with shards in its embedded store gives up the memory from which a missed write could still be
// repaired. It therefore first compares the two. See docs/internals/durability.md#the-check-at-a-stop.

// scanFactor is how many processes a scan may read for each one in memory. Beyond that, they are read singly.
const scanFactor = 4

const stopScrub = 5 * time.Second // how long a stop compares the store's files with the device

// versions maps processes to their versions.
type versions map[segue.Address]uint64

// VerifyHeld writes each process again whose version in an embedded store differs from that in memory. The node must
// have stopped serving. After a failure of the store, [Writer.LacksWrites] reports true.
func (sc *scrubber) VerifyHeld(ctx context.Context) error {
	if sc.shared() || !sc.verified() {
		return nil
	}

	if err := sc.readRebuilding(ctx, func() error { return sc.checkFilesBriefly(ctx) }); broken(err) {
		sc.unverified.Store(true)

		return fmt.Errorf("failed to verify the store: %w", err)
	}

	rebuilt := sc.rebuilds.done.Load()

	for shard := range segue.ShardID(sc.Cluster.Shards()) {
		if err := sc.readRebuilding(ctx, func() error { return sc.verifyShard(ctx, shard) }); err != nil {
			sc.unverified.Store(ctx.Err() == nil)

			return fmt.Errorf("failed to verify shard %d in the store: %w", shard, err)
		}
	}

	if sc.rebuilds.done.Load() != rebuilt { // that may have holed a shard that was already verified
		return sc.VerifyHeld(ctx)
	}

	return nil
}

// checkFilesBriefly is [scrubber.checkFiles] at full speed, within stopScrub. Reading each shard's pages would take much longer.
func (sc *scrubber) checkFilesBriefly(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopScrub)
	defer cancel()

	return sc.checkFiles(ctx, func(int) {})
}

func (sc *scrubber) verifyShard(ctx context.Context, shard segue.ShardID) error {
	held, scan := sc.heldVersions(shard)
	if _, holed := sc.rebuilds.holed.Load(shard); len(held) == 0 && !scan && !holed {
		return nil
	}

	if err := sc.pending.flushBounded(ctx); err != nil {
		return err
	}

	// The next load reports an incomplete copy by itself.
	marker, holed, err := sc.marker(ctx, shard)
	if err != nil || (marker != handoff.MarkerComplete && !holed) {
		return err
	}

	stored, err := sc.storedVersions(ctx, shard, held, scan)
	if err != nil {
		return err
	}

	maps.DeleteFunc(held, func(addr segue.Address, ver uint64) bool {
		same := stored[addr] == ver
		delete(stored, addr)

		return same
	})

	switch rewritten := sc.rewriteDiffering(ctx, shard, held, stored); {
	case holed:
		return sc.makeIntact(ctx, shard)
	case rewritten == 0:
		return nil
	}

	return sc.pending.flushBounded(ctx)
}

// heldVersions returns the versions of the durable processes of an owned or mirrored shard, and whether to scan the stored
// shard. If most processes are passive, it returns only those in memory.
func (sc *scrubber) heldVersions(shard segue.ShardID) (held versions, scan bool) {
	d := sc.Lifecycle.Driver()
	held = versions{}

	note := func(addr segue.Address, _ handoff.Mode, ver uint64) {
		if sc.Policy.Of(addr.Kind) != handoff.Volatile {
			held[addr] = ver
		}
	}

	d.Inspect(shard, func(r *handoff.Replica) {
		if (r.View().Owner != d.Self() && r.Role() != handoff.Mirroring) || r.Loading() {
			return
		}

		scan = sc.FetchPassive == nil || r.Count() <= scanFactor*len(sc.Host.Entries(shard))
		if scan {
			r.Each(note)
		} else {
			r.Keep(sc.Lifecycle.Moment(), func(e *handoff.Effect) {
				if e.Exists {
					note(e.Process, handoff.Local, e.Ver)
				}
			})
		}
	})

	return held, scan
}

// storedVersions reads the whole shard, or only the held processes. It leaves out the damaged ones.
func (sc *scrubber) storedVersions(ctx context.Context, shard segue.ShardID, held versions, scan bool) (versions, error) {
	stored := make(versions, len(held))

	note := func(p *storedProcess) error {
		if chain, _, err := p.replay(sc.Host.LimitsOf(p.addr.Kind)); err == nil && len(chain.Records) > 0 {
			stored[p.addr] = chain.Ver
		}

		return nil
	}

	if scan {
		return stored, sc.read(ctx, shard, segue.Address{}, note)
	}

	for addr := range held {
		if err := sc.read(ctx, shard, addr, note); err != nil {
			return nil, err
		}
	}

	return stored, nil
}

// rewriteDiffering queues the processes that the store lacks in their held version, and the removal of the surplus
// ones that have ended. It returns their number. A surplus process that the memory does not know stays, because the
// store may have its only copy.
func (sc *scrubber) rewriteDiffering(ctx context.Context, shard segue.ShardID, lacking, surplus versions) (count int) {
	var failed error

	sc.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		maps.DeleteFunc(surplus, func(addr segue.Address, stored uint64) bool {
			ver, _ := r.Version(addr)

			return ver <= stored
		})

		if len(lacking)+len(surplus) == 0 {
			return
		}

		r.Keep(sc.Lifecycle.Moment(), func(e *handoff.Effect) {
			ver, lacks := lacking[e.Process]
			_, ended := surplus[e.Process]

			// A turn that was running at the stop, or an update from the owner, may have changed the process since.
			if e.Lost || r.Works(e.Process) || (e.Exists && (!lacks || ver != e.Ver)) || (!e.Exists && !ended) {
				return
			}

			if err := sc.replaceChain(e); err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", e.Process, err))
			} else {
				count++
			}
		})
	})

	if count > 0 {
		sc.Log.ErrorContext(ctx, "the store lacks writes that the memory has; writing them again", "shard", shard, "processes", count)
	}

	if failed != nil { // only a warning, because no caller has seen a state that cannot be encoded
		sc.Log.WarnContext(ctx, "failed to encode processes that are newer than their stored state", "shard", shard, "err", failed)
	}

	return count
}

// replaceChain queues the deletion of a stored process together with its present state, if it has one. Like a
// compaction, it does not build on what this node believes to be stored. The shard is locked.
func (sc *scrubber) replaceChain(e *handoff.Effect) error {
	write := handoff.Write{Op: handoff.WriteDelete, Shard: e.Shard, Home: e.Shard, Process: e.Process, Trim: true}
	ops := appendOps(nil, &write)

	if e.Exists {
		state, err := sc.Host.MirroredRecord(e.Shard, e.Process, e.Ver, e.Record, sc.Lifecycle.Driver().Self())
		if err != nil {
			return err
		}

		entry := handoff.EncodeSnapshot(state, e.Ver, e.Table, sc.Lifecycle.Clock())
		handoff.StampEntry(entry, sc.Lifecycle.Time().Latest())
		ops = putSnapshot(trim(nil, &write), headKey(e.Process), entry)
	}

	sc.pending.enqueue(&job{Write: write, ops: ops})

	return nil
}
