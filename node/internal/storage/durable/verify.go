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
func (w *Writer) VerifyHeld(ctx context.Context) error {
	if w.shared() || !w.verified() {
		return nil
	}

	if err := w.readRebuilding(ctx, func() error { return w.checkFilesBriefly(ctx) }); broken(err) {
		w.unverified.Store(true)

		return fmt.Errorf("failed to verify the store: %w", err)
	}

	rebuilt := w.rebuilds.done.Load()

	for shard := range segue.ShardID(w.Cluster.Shards()) {
		if err := w.readRebuilding(ctx, func() error { return w.verifyShard(ctx, shard) }); err != nil {
			w.unverified.Store(ctx.Err() == nil)

			return fmt.Errorf("failed to verify shard %d in the store: %w", shard, err)
		}
	}

	if w.rebuilds.done.Load() != rebuilt { // that may have holed a shard that was already verified
		return w.VerifyHeld(ctx)
	}

	return nil
}

// checkFilesBriefly is [Writer.checkFiles] at full speed, within stopScrub. Reading each shard's pages would take much longer.
func (w *Writer) checkFilesBriefly(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopScrub)
	defer cancel()

	return w.checkFiles(ctx, func(int) {})
}

func (w *Writer) verifyShard(ctx context.Context, shard segue.ShardID) error {
	held, scan := w.heldVersions(shard)
	if _, holed := w.rebuilds.holed.Load(shard); len(held) == 0 && !scan && !holed {
		return nil
	}

	if err := w.flushBounded(ctx); err != nil {
		return err
	}

	// The next load reports an incomplete copy by itself.
	marker, holed, err := w.marker(ctx, shard)
	if err != nil || (marker != handoff.MarkerComplete && !holed) {
		return err
	}

	stored, err := w.storedVersions(ctx, shard, held, scan)
	if err != nil {
		return err
	}

	maps.DeleteFunc(held, func(addr segue.Address, ver uint64) bool {
		same := stored[addr] == ver
		delete(stored, addr)

		return same
	})

	switch rewritten := w.rewriteDiffering(ctx, shard, held, stored); {
	case holed:
		return w.makeIntact(ctx, shard)
	case rewritten == 0:
		return nil
	}

	return w.flushBounded(ctx)
}

// heldVersions returns the versions of the durable processes of an owned or mirrored shard, and whether to scan the stored
// shard. If most processes are passive, it returns only those in memory.
func (w *Writer) heldVersions(shard segue.ShardID) (held versions, scan bool) {
	d := w.Lifecycle.Driver()
	held = versions{}

	note := func(addr segue.Address, _ handoff.Mode, ver uint64) {
		if w.Policy.Of(addr.Kind) != handoff.Volatile {
			held[addr] = ver
		}
	}

	d.Inspect(shard, func(r *handoff.Replica) {
		if (r.View().Owner != d.Self() && r.Role() != handoff.Mirroring) || r.Loading() {
			return
		}

		scan = w.FetchPassive == nil || r.Count() <= scanFactor*len(w.Host.Entries(shard))
		if scan {
			r.Each(note)
		} else {
			r.Keep(w.Lifecycle.Moment(), func(e *handoff.Effect) {
				if e.Exists {
					note(e.Process, handoff.Local, e.Ver)
				}
			})
		}
	})

	return held, scan
}

// storedVersions reads the whole shard, or only the held processes. It leaves out the damaged ones.
func (w *Writer) storedVersions(ctx context.Context, shard segue.ShardID, held versions, scan bool) (versions, error) {
	stored := make(versions, len(held))

	note := func(p *storedProcess) error {
		if chain, _, err := p.replay(w.Host.LimitsOf(p.addr.Kind)); err == nil && len(chain.Records) > 0 {
			stored[p.addr] = chain.Ver
		}

		return nil
	}

	if scan {
		return stored, w.read(ctx, shard, segue.Address{}, note)
	}

	for addr := range held {
		if err := w.read(ctx, shard, addr, note); err != nil {
			return nil, err
		}
	}

	return stored, nil
}

// rewriteDiffering queues the processes that the store lacks in their held version, and the removal of the surplus
// ones that have ended. It returns their number. A surplus process that the memory does not know stays, because the
// store may have its only copy.
func (w *Writer) rewriteDiffering(ctx context.Context, shard segue.ShardID, lacking, surplus versions) (count int) {
	var failed error

	w.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		maps.DeleteFunc(surplus, func(addr segue.Address, stored uint64) bool {
			ver, _ := r.Version(addr)

			return ver <= stored
		})

		if len(lacking)+len(surplus) == 0 {
			return
		}

		r.Keep(w.Lifecycle.Moment(), func(e *handoff.Effect) {
			ver, lacks := lacking[e.Process]
			_, ended := surplus[e.Process]

			// A turn that was running at the stop, or an update from the owner, may have changed the process since.
			if e.Lost || r.Works(e.Process) || (e.Exists && (!lacks || ver != e.Ver)) || (!e.Exists && !ended) {
				return
			}

			if err := w.replaceChain(e); err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", e.Process, err))
			} else {
				count++
			}
		})
	})

	if count > 0 {
		w.Log.ErrorContext(ctx, "the store lacks writes that the memory has; writing them again", "shard", shard, "processes", count)
	}

	if failed != nil { // only a warning, because no caller has seen a state that cannot be encoded
		w.Log.WarnContext(ctx, "failed to encode processes that are newer than their stored state", "shard", shard, "err", failed)
	}

	return count
}

// replaceChain queues the deletion of a stored process together with its present state, if it has one. Like a
// compaction, it does not build on what this node believes to be stored. The shard is locked.
func (w *Writer) replaceChain(e *handoff.Effect) error {
	write := handoff.Write{Op: handoff.WriteDelete, Shard: e.Shard, Home: e.Shard, Process: e.Process, Trim: true}
	ops := appendOps(nil, &write)

	if e.Exists {
		state, err := w.Host.MirroredRecord(e.Shard, e.Process, e.Ver, e.Record, w.Lifecycle.Driver().Self())
		if err != nil {
			return err
		}

		entry := handoff.EncodeSnapshot(state, e.Ver, e.Table, w.Lifecycle.Clock())
		handoff.StampEntry(entry, w.Lifecycle.Time().Latest())
		ops = putSnapshot(trim(nil, &write), headKey(e.Process), entry)
	}

	w.enqueue(&job{Write: write, ops: ops})

	return nil
}
