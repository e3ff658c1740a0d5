package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

// load reads what a [handoff.WriteLoad] asks for, until it succeeds or the shard has left.
func (w *Writer) load(ctx context.Context, write *handoff.Write) {
	select {
	case <-w.Lifecycle.MayLoad:
	case <-ctx.Done():
		return
	}

	d := w.Lifecycle.Driver()
	defer w.health.setUnreadable(write.Shard, nil)

	w.readUntil(ctx, func() error {
		if w.Loads != nil && write.Process == (segue.Address{}) {
			w.Loads.Wait(ctx)
		}

		loaded, err := w.readRepaired(ctx, write)
		if err == nil {
			w.resumeIdleTimes(ctx, write, loaded)
			err = w.readRebuilding(ctx, func() error { return w.checkLoaded(ctx, write, loaded) })
		}

		if err == nil {
			w.restamp(ctx, loaded)
			w.markResumed(ctx, write, loaded)
			w.charge(loaded)
			d.Loaded(write, loaded)
		}

		return err
	}, func(err error) bool {
		if !errors.Is(err, errTwinAway) {
			err = w.reportUnreadable(ctx, write.Shard, write.Home, err)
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

// readRepaired is [Writer.readShard] with the repair of any damage. What it cannot repair is reported as lost.
func (w *Writer) readRepaired(ctx context.Context, write *handoff.Write) (l *handoff.Loaded, err error) {
	var damage loadDamage

	read := func() (err error) {
		l, damage, err = w.readShard(ctx, write)

		return err
	}

	err = w.readRebuilding(ctx, read)
	if err == nil && (damage.holed || len(damage.processes) > 0) {
		var written bool
		written, err = w.repairLoad(ctx, write, l, damage)
		if written && err == nil {
			err = read()
		}
	}

	if err != nil {
		return nil, err
	}

	if damage.holed && l.Marker == handoff.MarkerIncomplete {
		w.suspect(write.Home) // its mark is removed once the loss is recorded
	}

	for addr, cause := range damage.processes {
		w.Log.ErrorContext(ctx, "a stored process is damaged; reporting it as lost",
			"shard", write.Home, "process", addr.String(), "err", cause)
		w.health.setDamaged(addr, write.Home)
	}

	return l, nil
}

// charge reports the loaded processes that stay in memory to the [memlimit.LoadPacer].
func (w *Writer) charge(l *handoff.Loaded) {
	for i := range l.Processes {
		if s := &l.Processes[i]; w.Loads != nil && (!s.Dormant || s.Outdated) {
			w.Loads.Loaded(len(s.Record.Bytes))
		}
	}
}

// restamp starts a new generation of each process that may lack acknowledged writes, because the query result from which a
// follower started may include those writes. A process that is still in memory ignores its loaded record, and so is
// unaffected.
func (w *Writer) restamp(ctx context.Context, l *handoff.Loaded) {
	all := l.Rewound || l.Marker == handoff.MarkerIncomplete

	for i := range l.Processes {
		s := &l.Processes[i]

		stale := all || s.Gap || (l.Unsynced && w.Policy.Of(s.Process.Kind) == handoff.Async)
		if !stale {
			continue
		}

		if err := w.Images.RestampStored(s); err != nil {
			w.Log.WarnContext(ctx, "failed to reset the followers of a process that may lack writes",
				"process", s.Process.String(), "err", err)
		}
	}
}

// markResumed gives the processes of a rewound shard their provenance, so that a newer copy can still replace them.
// A repair needs none, because the memory has every write.
func (w *Writer) markResumed(ctx context.Context, load *handoff.Write, l *handoff.Loaded) {
	if !l.Rewound || w.repairs(load) {
		return
	}

	from := image.Provenance{Position: l.Coverage.Position, Holder: load.From.Inc}

	w.Cluster.Table(func(t *ownership.Table) {
		from.Log, from.Epoch = image.LogID(t.ID, t.Generation), t.At(load.Home).Epoch
	})

	for i := range l.Processes {
		if err := image.ResumeStored(&l.Processes[i], from); err != nil {
			w.Log.WarnContext(ctx, "failed to mark a process that may lack writes", "process", l.Processes[i].Process.String(), "err", err)
		}
	}
}

// readUntil calls read, within the limit of concurrent reads, until it succeeds or again returns false.
func (w *Writer) readUntil(ctx context.Context, read func() error, again func(error) bool) {
	backoff := clock.Backoff{Min: minRetry, Max: maxRetry}

	for {
		select {
		case w.reads <- struct{}{}:
		case <-ctx.Done():
			return
		}

		err := read()
		<-w.reads

		if err == nil || ctx.Err() != nil || !again(err) || !backoff.Wait(ctx) {
			return
		}
	}
}

// repairs reports whether a load is part of the repair after a rewind: this incarnation already has the shard in
// memory.
func (w *Writer) repairs(load *handoff.Write) bool { return load.From.Inc == w.Cluster.Inc() }

// checkLoaded marks l as incomplete or rewound if the store lacks data that the shard should have. It runs after
// the shard was read, so that it also notices a rewind during the read.
func (w *Writer) checkLoaded(ctx context.Context, load *handoff.Write, l *handoff.Loaded) (err error) {
	if w.repairs(load) {
		l.Rewound = true

		return nil
	}

	lineage := w.Cluster.Lineage(load.Shard)
	if l.Marker == handoff.MarkerAbsent && w.current(load) && !w.provesEmpty(&lineage) {
		l.Marker = handoff.MarkerIncomplete
	}

	if !w.current(load) {
		return nil
	}

	if err := w.readCoverage(ctx, load, &lineage, l); err != nil {
		return err
	}

	if load.Process == (segue.Address{}) {
		l.Coverage.Position, err = w.lastWrite(ctx, load.Home)
		if err != nil {
			return err
		}
	}

	l.Rewound, err = w.audit(ctx, load)
	if l.Rewound && lineage.Unused && len(l.Processes) == 0 {
		l.Rewound, l.Marker = false, handoff.MarkerAbsent // there was nothing to lose
	}

	if l.Rewound {
		w.Log.ErrorContext(ctx, "the store went back in time and lacks writes of a shard's former owner", "shard", load.Home)
	}

	return err
}

// provesEmpty reports whether a shard is legitimately absent from the store that should have it. That requires proof that
// neither its previous owner nor a former cluster, which may have kept the shard elsewhere, had processes to store.
func (w *Writer) provesEmpty(lineage *cluster.Lineage) (empty bool) {
	if !w.shared() || (lineage.Inherited && !lineage.Unused) { // an embedded store was offered as complete
		return false
	}

	w.Cluster.Table(func(t *ownership.Table) {
		if origin := Origin(t); origin != nil {
			empty = origin.Empty
		} else {
			empty = TokenGeneration(t) <= generationStride // no cluster has used the store before
		}
	})

	return empty || lineage.Outdated != segue.Token{}
}

func (w *Writer) readShard(ctx context.Context, write *handoff.Write) (l *handoff.Loaded, damage loadDamage, err error) {
	l = &handoff.Loaded{Turn: write.Turn, Skipped: write.Keep}
	damage.processes = map[segue.Address]error{}

	err = w.read(ctx, write.Home, write.Process, func(p *storedProcess) error {
		if slices.Contains(write.Keep, p.addr) {
			return nil
		}

		s, err := w.revive(p)

		switch {
		case errors.Is(err, handoff.ErrEntryFormat):
			return fmt.Errorf("%s was stored by a later version of Segue: %w", p.addr, err)
		case err != nil:
			damage.processes[p.addr] = err
			s = handoff.Stored{Process: p.addr, Trim: true}
		default:
			s.Ended = w.ended(s.Record)
			s.Dormant = w.FetchPassive != nil && w.Host.Dormant(p.addr, s.Record)
		}

		if p.addr != (segue.Address{}) {
			l.Processes = append(l.Processes, s)
		}

		return nil
	})

	if err == nil && write.Process == (segue.Address{}) { // the markers are read last, because the store may be rebuilt meanwhile
		damage.holed, err = w.readMarkers(ctx, write.Home, l)
	}

	if damage.processes[segue.Address{}] != nil {
		l.Marker = handoff.MarkerIncomplete // a key is damaged, so it is unknown which process was lost
	}

	return l, damage, err
}

// readMarkers adds the markers of a shard to its load, and reports whether the store has lost that of a complete copy.
func (w *Writer) readMarkers(ctx context.Context, shard segue.ShardID, l *handoff.Loaded) (lost bool, err error) {
	l.Marker, lost, err = w.marker(ctx, shard)
	if err != nil {
		return false, err
	}

	// A key that cannot be read counts as present.
	_, err = boundedReader{w.Store}.Get(ctx, shard, []byte(unsyncedKey))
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
