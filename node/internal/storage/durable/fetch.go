package durable

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/wake"
	"github.com/segue-cluster/segue/store"
)

const (
	concurrentFetches = 32  // limit on concurrent reads of single processes
	fetchPart         = 256 // processes passed to the driver at a time, under their shard's lock
	fetchRetry        = time.Second
)

// A Fetcher reads passive processes from the store. It need not wait for queued writes, because a process is
// passivated only after all its writes have been synced.
type Fetcher struct {
	writer  *Writer
	fetched func(processes int)
	wake    chan struct{}

	mu    sync.Mutex // guards the field below
	queue []handoff.Fetch
}

// NewFetcher returns a fetcher that counts its processes with fetched.
func NewFetcher(w *Writer, fetched func(processes int)) *Fetcher {
	return &Fetcher{writer: w, fetched: fetched, wake: make(chan struct{}, 1)}
}

// Fetch queues a read. There is at most one for each process and each shard.
func (f *Fetcher) Fetch(request handoff.Fetch) {
	f.mu.Lock()
	f.queue = append(f.queue, request)
	f.mu.Unlock()

	wake.Signal(f.wake)
}

// Run reads until ctx is done.
func (f *Fetcher) Run(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()

	slots := make(chan struct{}, concurrentFetches)

	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}

		f.mu.Lock()
		requests := f.queue
		f.queue = nil
		f.mu.Unlock()

		for _, request := range requests {
			if request.Process == (segue.Address{}) {
				group.Go(func() { f.shard(ctx, request) })

				continue
			}

			slots <- struct{}{} // cancellation ends the reads, and so frees their slots

			group.Go(func() {
				defer func() { <-slots }()

				f.process(ctx, request)
			})
		}
	}
}

func (f *Fetcher) process(ctx context.Context, request handoff.Fetch) {
	w, d := f.writer, f.writer.Lifecycle.Driver()

	found, damage, err := f.readProcess(ctx, request)
	if damage != nil || found.Gap { // read again: a compaction between two pages of the scan can look like damage
		found, damage, err = f.readProcess(ctx, request)
	}

	if damage != nil || found.Gap {
		var repaired bool
		repaired, err = w.repairFromTwin(ctx, request.Shard, request.Process)
		if repaired {
			err = w.flushBounded(ctx)
			if err == nil {
				found, damage, err = f.readProcess(ctx, request)
			}
		}
	}

	if broken(err) {
		w.suspect(request.Shard)
	}

	switch {
	case err != nil:
		d.FetchFailed(request, err)
	case damage != nil:
		w.Log.ErrorContext(ctx, "a stored process is damaged; check the disk, and see \"segue losses\"",
			"shard", request.Shard, "process", request.Process.String(), "err", damage)
		w.health.setDamaged(request.Process, request.Shard)

		if errors.Is(damage, store.ErrNotFound) {
			d.Fetched(request, nil)
		} else {
			d.Fetched(request, []handoff.Stored{{Process: request.Process}})
		}
	default:
		f.fetched(1)
		d.Fetched(request, []handoff.Stored{found})
	}
}

// readProcess distinguishes a damaged or missing process from a failed read.
func (f *Fetcher) readProcess(ctx context.Context, request handoff.Fetch) (found handoff.Stored, damage, err error) {
	damage = store.ErrNotFound

	err = f.writer.readRebuilding(ctx, func() error {
		return f.writer.read(ctx, request.Shard, request.Process, func(p *storedProcess) error {
			found, damage = f.writer.revive(p)
			if errors.Is(damage, handoff.ErrEntryFormat) {
				return damage
			}

			return nil
		})
	})
	if err != nil {
		return found, nil, err
	}

	return found, damage, nil
}

// shard fetches the processes of a shard. It skips those that it cannot decode, which the replica then requests
// singly.
func (f *Fetcher) shard(ctx context.Context, request handoff.Fetch) {
	w, d := f.writer, f.writer.Lifecycle.Driver()

	var part []handoff.Stored

	flush := func() {
		if len(part) > 0 {
			f.fetched(len(part))
			d.Fetched(request, part)
			part = part[:0]
		}
	}

	w.Loads.Wait(ctx) // the shards of earlier sessions may still be in memory

	err := w.read(ctx, request.Shard, segue.Address{}, func(p *storedProcess) error {
		if s, err := w.revive(p); err == nil {
			w.Loads.Loaded(len(s.Record.Bytes))
			part = append(part, s)
		}

		if len(part) == fetchPart {
			flush()
		}

		return nil
	})
	flush()

	if broken(err) {
		w.suspect(request.Shard)
	}

	if err == nil {
		d.Fetched(request, nil)
	} else if clock.Pause(ctx, fetchRetry) {
		w.Log.ErrorContext(ctx, "failed to read a shard from the store; retrying", "shard", request.Shard, "err", err)
		d.FetchFailed(request, err)
	}
}
