package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/store"
)

// idlePartSize limits the processes of an [idlePart].
const idlePartSize = 1000

// An idlePart holds the idle times of some processes of a shard, as of the stop of its owner. It is a disk format.
type idlePart struct {
	Owner []byte                   `msgpack:"o"` // the owner's cluster ID and incarnation
	Times map[string]time.Duration `msgpack:"t"` // by address
}

func deleteIdleTimes() store.Op { return store.DeleteRange([]byte{classIdle}, []byte{classIdle + 1}) }

// SaveIdleTimes stores how long each expiring process has been unused. The node must have stopped serving.
func (w *Writer) SaveIdleTimes(ctx context.Context) error {
	expires := func(k *kind.Kind) bool { return k.IdleTimeout > 0 && w.Host.Durable[k.Name] }
	if !w.verified() || !slices.ContainsFunc(slices.Collect(maps.Values(w.Kinds)), expires) {
		return nil
	}

	for shard := range segue.ShardID(w.Cluster.Shards()) {
		times, epoch := w.idleTimes(shard)
		if len(times) == 0 {
			continue
		}

		if err := w.Reserve.AdmitShard(); err != nil {
			return err
		}

		ops, err := putIdleTimes(w.putAuditor().Value, times)
		if err != nil {
			return err
		}

		w.enqueueOps(shard, epoch, ops...)
	}

	return w.Flush(ctx)
}

// idleTimes returns nothing unless this node owns the shard.
func (w *Writer) idleTimes(shard segue.ShardID) (times map[segue.Address]time.Duration, epoch segue.Epoch) {
	d := w.Lifecycle.Driver()

	d.Inspect(shard, func(r *handoff.Replica) {
		if r.View().Owner != d.Self() {
			return
		}

		times, epoch = maps.Collect(r.PackedIdleTimes(w.Lifecycle.Clock())), r.View().Epoch

		for _, p := range w.Host.Entries(shard) {
			// r.Runs excludes quarantined processes. Their owner can change while the shard's does not, so a load
			// could not tell whether their saved time is stale.
			if idle := w.Host.IdleTime(p.Addr); idle > 0 && r.Runs(p.Addr) {
				times[p.Addr] = idle
			}
		}
	})

	return times, epoch
}

func putIdleTimes(owner []byte, times map[segue.Address]time.Duration) ([]store.Op, error) {
	ops := []store.Op{deleteIdleTimes()}

	for some := range slices.Chunk(slices.Collect(maps.Keys(times)), idlePartSize) {
		part := idlePart{Owner: owner, Times: make(map[string]time.Duration, len(some))}
		for _, addr := range some {
			part.Times[addr.String()] = times[addr]
		}

		value, err := wire.AppendState(nil, &part)
		if err != nil {
			return nil, err
		}

		ops = append(ops, store.Put(binary.BigEndian.AppendUint64([]byte{classIdle}, uint64(len(ops))), value))
	}

	return ops, nil
}

// resumeIdleTimes adds the saved idle times to a loaded shard, and deletes them from the store. It must precede
// [loader.audit], which overwrites the stored identity of the shard's last owner. A process whose time cannot be
// read or trusted starts its timeout again.
func (ld *loader) resumeIdleTimes(ctx context.Context, load *handoff.Write, l *handoff.Loaded) {
	if load.Process != (segue.Address{}) || len(l.Processes) == 0 {
		return
	}

	times, found := map[string]time.Duration{}, false

	for record, err := range store.All(ctx, boundedReader{ld.Store}, load.Home, store.Query{Prefix: []byte{classIdle}}) {
		var part idlePart

		found = true

		if err != nil || wire.Unmarshal(record.Value, &part, wire.TransferLimits()) != nil || !ld.servedLast(ctx, load, part.Owner) {
			break
		}

		maps.Copy(times, part.Times)
	}

	if !found {
		return
	}

	for i := range l.Processes {
		l.Processes[i].Idle = times[l.Processes[i].Process.String()]
	}

	ld.pending.enqueueOps(load.Shard, load.Epoch, deleteIdleTimes())
}

// servedLast reports whether the Raft log and the store agree that a shard has had no owner since the given one.
// Otherwise the saved idle times may be stale: a later owner may have used the processes, and would not have
// deleted the times if it ran an older version of Segue.
func (ld *loader) servedLast(ctx context.Context, load *handoff.Write, owner []byte) bool {
	auditor, err := boundedReader{ld.Store}.Get(ctx, load.Home, []byte(auditorKey))

	return err == nil && bytes.Equal(auditor, owner) && ld.decodeAuditor(owner) == load.From.Inc
}
