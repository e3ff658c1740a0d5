package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/store"
)

const (
	concurrentReads = 4
	fetchTimeout    = 5 * time.Second // how long the process of a hung turn waits for its stored state
)

// A loader reads the shards that this node acquires, and has those written again that the store has lost.
type loader struct {
	*backend

	pending  *pendingWrites
	scrub    *scrubber
	rewrites atomic.Int64 // shard repairs begun since the store was last confirmed complete
}

// load reads what a [handoff.WriteLoad] asks for, until it succeeds or the shard has left.
func (ld *loader) load(ctx context.Context, write *handoff.Write) {
	select {
	case <-ld.Lifecycle.MayLoad:
	case <-ctx.Done():
		return
	}

	d := ld.Lifecycle.Driver()
	defer ld.health.setUnreadable(write.Shard, nil)

	ld.readUntil(ctx, func() error {
		if ld.Loads != nil && write.Process == (segue.Address{}) {
			ld.Loads.Wait(ctx)
		}

		loaded, err := ld.readRepaired(ctx, write)
		if err == nil {
			ld.resumeIdleTimes(ctx, write, loaded)
			err = ld.scrub.readRebuilding(ctx, func() error { return ld.checkLoaded(ctx, write, loaded) })
		}

		if err == nil {
			ld.restamp(ctx, loaded)
			ld.markResumed(ctx, write, loaded)
			ld.charge(loaded)
			d.Loaded(write, loaded)
		}

		return err
	}, func(err error) bool {
		if !errors.Is(err, errTwinAway) {
			err = ld.scrub.reportUnreadable(ctx, write.Shard, write.Home, err)
		}

		return d.LoadFailed(write, err.Error())
	})
}

// reportUnreadable makes a failed read a fault of the store, and returns that fault.
func (sc *scrubber) reportUnreadable(ctx context.Context, shard, home segue.ShardID, err error) error {
	err = fmt.Errorf("%w: failed to read shard %d: %w", segue.ErrStorage, home, err)
	if sc.health.setUnreadable(shard, err) {
		sc.Log.ErrorContext(ctx, "failed to read a shard from the store; retrying", "shard", home, "err", err)
	}

	return err
}

// readRepaired is [loader.readShard] with the repair of any damage. What it cannot repair is reported as lost.
func (ld *loader) readRepaired(ctx context.Context, write *handoff.Write) (l *handoff.Loaded, err error) {
	var damage loadDamage

	read := func() (err error) {
		l, damage, err = ld.readShard(ctx, write)

		return err
	}

	err = ld.scrub.readRebuilding(ctx, read)
	if err == nil && (damage.holed || len(damage.processes) > 0) {
		var written bool
		written, err = ld.repairLoad(ctx, write, l, damage)
		if written && err == nil {
			err = read()
		}
	}

	if err != nil {
		return nil, err
	}

	if damage.holed && l.Marker == handoff.MarkerIncomplete {
		ld.scrub.suspect(write.Home) // its mark is removed once the loss is recorded
	}

	for addr, cause := range damage.processes {
		ld.Log.ErrorContext(ctx, "a stored process is damaged; reporting it as lost",
			"shard", write.Home, "process", addr.String(), "err", cause)
		ld.health.setDamaged(addr, write.Home)
	}

	return l, nil
}

// charge reports the loaded processes that stay in memory to the [memlimit.LoadPacer].
func (ld *loader) charge(l *handoff.Loaded) {
	for i := range l.Processes {
		if s := &l.Processes[i]; ld.Loads != nil && (!s.Dormant || s.Outdated) {
			ld.Loads.Loaded(len(s.Record.Bytes))
		}
	}
}

// restamp starts a new generation of each process that may lack acknowledged writes, because the query result from which a
// follower started may include those writes. A process that is still in memory ignores its loaded record, and so is
// unaffected.
func (ld *loader) restamp(ctx context.Context, l *handoff.Loaded) {
	all := l.Rewound || l.Marker == handoff.MarkerIncomplete

	for i := range l.Processes {
		s := &l.Processes[i]

		stale := all || s.Gap || (l.Unsynced && ld.Policy.Of(s.Process.Kind) == handoff.Async)
		if !stale {
			continue
		}

		if err := ld.Images.RestampStored(s); err != nil {
			ld.Log.WarnContext(ctx, "failed to reset the followers of a process that may lack writes",
				"process", s.Process.String(), "err", err)
		}
	}
}

// markResumed gives the processes of a rewound shard their provenance, so that a newer copy can still replace them.
// A repair needs none, because the memory has every write.
func (ld *loader) markResumed(ctx context.Context, load *handoff.Write, l *handoff.Loaded) {
	if !l.Rewound || ld.repairs(load) {
		return
	}

	from := image.Provenance{Position: l.Coverage.Position, Holder: load.From.Inc}

	ld.Cluster.Table(func(t *ownership.Table) {
		from.Log, from.Epoch = image.LogID(t.ID, t.Generation), t.At(load.Home).Epoch
	})

	for i := range l.Processes {
		if err := image.ResumeStored(&l.Processes[i], from); err != nil {
			ld.Log.WarnContext(ctx, "failed to mark a process that may lack writes", "process", l.Processes[i].Process.String(), "err", err)
		}
	}
}

// readUntil calls read, within the limit of concurrent reads, until it succeeds or again returns false.
func (ld *loader) readUntil(ctx context.Context, read func() error, again func(error) bool) {
	backoff := clock.Backoff{Min: minRetry, Max: maxRetry}

	for {
		select {
		case ld.reads <- struct{}{}:
		case <-ctx.Done():
			return
		}

		err := read()
		<-ld.reads

		if err == nil || ctx.Err() != nil || !again(err) || !backoff.Wait(ctx) {
			return
		}
	}
}

// repairs reports whether a load is part of the repair after a rewind: this incarnation already has the shard in
// memory.
func (ld *loader) repairs(load *handoff.Write) bool { return load.From.Inc == ld.Cluster.Inc() }

// checkLoaded marks l as incomplete or rewound if the store lacks data that the shard should have. It runs after
// the shard was read, so that it also notices a rewind during the read.
func (ld *loader) checkLoaded(ctx context.Context, load *handoff.Write, l *handoff.Loaded) (err error) {
	if ld.repairs(load) {
		l.Rewound = true

		return nil
	}

	lineage := ld.Cluster.Lineage(load.Shard)
	if l.Marker == handoff.MarkerAbsent && ld.current(load) && !ld.provesEmpty(&lineage) {
		l.Marker = handoff.MarkerIncomplete
	}

	if !ld.current(load) {
		return nil
	}

	if err := ld.readCoverage(ctx, load, &lineage, l); err != nil {
		return err
	}

	if load.Process == (segue.Address{}) {
		l.Coverage.Position, err = ld.lastWrite(ctx, load.Home)
		if err != nil {
			return err
		}
	}

	l.Rewound, err = ld.audit(ctx, load)
	if l.Rewound && lineage.Unused && len(l.Processes) == 0 {
		l.Rewound, l.Marker = false, handoff.MarkerAbsent // there was nothing to lose
	}

	if l.Rewound {
		ld.Log.ErrorContext(ctx, "the store went back in time and lacks writes of a shard's former owner", "shard", load.Home)
	}

	return err
}

// provesEmpty reports whether a shard is legitimately absent from the store that should have it. That requires proof that
// neither its previous owner nor a former cluster, which may have kept the shard elsewhere, had processes to store.
func (ld *loader) provesEmpty(lineage *cluster.Lineage) (empty bool) {
	if !ld.shared() || (lineage.Inherited && !lineage.Unused) { // an embedded store was offered as complete
		return false
	}

	ld.Cluster.Table(func(t *ownership.Table) {
		if origin := Origin(t); origin != nil {
			empty = origin.Empty
		} else {
			empty = TokenGeneration(t) <= generationStride // no cluster has used the store before
		}
	})

	return empty || lineage.Outdated != segue.Token{}
}

func (ld *loader) readShard(ctx context.Context, write *handoff.Write) (l *handoff.Loaded, damage loadDamage, err error) {
	l = &handoff.Loaded{Turn: write.Turn, Skipped: write.Keep}
	damage.processes = map[segue.Address]error{}

	err = ld.read(ctx, write.Home, write.Process, func(p *storedProcess) error {
		if slices.Contains(write.Keep, p.addr) {
			return nil
		}

		s, err := ld.revive(p)

		switch {
		case errors.Is(err, handoff.ErrEntryFormat):
			return fmt.Errorf("%s was stored by a later version of Segue: %w", p.addr, err)
		case err != nil:
			damage.processes[p.addr] = err
			s = handoff.Stored{Process: p.addr, Trim: true}
		default:
			s.Ended = ld.ended(s.Record)
			s.Dormant = ld.FetchPassive != nil && ld.Host.Dormant(p.addr, s.Record)
		}

		if p.addr != (segue.Address{}) {
			l.Processes = append(l.Processes, s)
		}

		return nil
	})

	if err == nil && write.Process == (segue.Address{}) { // the markers are read last, because the store may be rebuilt meanwhile
		damage.holed, err = ld.readMarkers(ctx, write.Home, l)
	}

	if damage.processes[segue.Address{}] != nil {
		l.Marker = handoff.MarkerIncomplete // a key is damaged, so it is unknown which process was lost
	}

	return l, damage, err
}

// readMarkers adds the markers of a shard to its load, and reports whether the store has lost that of a complete copy.
func (ld *loader) readMarkers(ctx context.Context, shard segue.ShardID, l *handoff.Loaded) (lost bool, err error) {
	l.Marker, lost, err = ld.marker(ctx, shard)
	if err != nil {
		return false, err
	}

	// A key that cannot be read counts as present.
	_, err = boundedReader{ld.Store}.Get(ctx, shard, []byte(unsyncedKey))
	l.Unsynced = !errors.Is(err, store.ErrNotFound)

	if errors.Is(err, store.ErrUnavailable) || broken(err) {
		return false, err
	}

	return lost || l.Marker == handoff.MarkerAbsent, nil
}

// revive turns a chain into one record. The record is backdated, so that the time spent in the store counts
// towards its timers.
func (be *backend) revive(p *storedProcess) (handoff.Stored, error) {
	s := handoff.Stored{Process: p.addr, Trim: p.keys > 1}

	chain, chunks, err := p.replay(be.Host.LimitsOf(p.addr.Kind))
	if (err != nil && !chain.Gap) || len(chain.Records) == 0 {
		return s, err
	}

	now := be.Lifecycle.Clock()

	s.Record, s.Outdated, err = be.Images.Assemble(chain, chunks)
	s.Record.Ver, s.Gap = chain.Ver, chain.Gap
	s.Record.At = now - int64(max(be.Lifecycle.Time().Earliest().Sub(chain.Made), 0))
	s.Table = chain.Table(now)

	return s, err
}

// Fetch returns the self-contained record of one version of a process that this node owns.
func (w *Writer) Fetch(addr segue.Address, ver uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout) //nolint:forbidigo // a turn has no context
	defer cancel()

	if err := w.Flush(ctx); err != nil {
		return nil, err
	}

	chain, chunks, err := w.readOne(ctx, segue.ShardOf(addr, w.Cluster.Shards()), addr)
	if err != nil {
		return nil, err
	}

	if chain.Ver != ver {
		return nil, fmt.Errorf("the store has version %d of %s, not %d: %w", chain.Ver, addr, ver, store.ErrNotFound)
	}

	record, _, err := w.Images.Assemble(chain, chunks)

	return record.Bytes, err
}
