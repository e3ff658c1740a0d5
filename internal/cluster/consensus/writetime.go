package consensus

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/bbolt"
)

// A measurement stays valid for probeRatio times the duration of its write, which limits the load of probes on a slow disk.
const probeRatio = 8

// writeTiming measures a disk's write transactions, each of which syncs twice.
type writeTiming struct {
	mu      sync.Mutex    // guards the fields below
	recent  time.Duration // see [Store.WriteTime]
	expires time.Time     // when a probe has to write again
	probe   chan struct{} // closed when the running probe ends; nil if none runs
}

// measure records a write that has held the write lock since began.
func (d *disk) measure(began time.Time) {
	took := min(time.Since(began), d.waits()+stallStep) // the watchdog does not count pauses of this process

	d.timing.mu.Lock()
	defer d.timing.mu.Unlock()

	d.timing.recent = max(took, d.timing.recent/2)
	d.timing.expires = time.Now().Add(min(probeRatio*took, LongStallLimit/2))
}

// WriteTime returns how long recent writes to the log have taken, and how long the oldest pending operation has waited.
// A write syncs twice. The first result rises at once, and falls by at most half with each write. Both are 0 for an
// in-memory store.
func (s *Store) WriteTime() (recent, pending time.Duration) {
	d := s.disk
	if d == nil {
		return 0, 0
	}

	pending = d.waits()

	d.timing.mu.Lock()
	defer d.timing.mu.Unlock()

	return d.timing.recent, pending
}

// Probe returns the larger result of [Store.WriteTime]. If the last measurement is outdated, it first makes an empty write.
func (s *Store) Probe(ctx context.Context) (time.Duration, error) {
	if s.disk == nil {
		return 0, nil
	}

	if done := s.disk.startProbe(); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
			return 0, fmt.Errorf("probe the disk: %w", context.Cause(ctx))
		}
	}

	return max(s.WriteTime()), s.failure()
}

// startProbe returns a channel that is closed when the probe has ended, or nil if none is needed.
func (d *disk) startProbe() <-chan struct{} {
	t := &d.timing

	t.mu.Lock()
	defer t.mu.Unlock()

	if t.probe != nil || time.Now().Before(t.expires) {
		return t.probe
	}

	t.probe = make(chan struct{})

	go func() {
		_ = d.writeSparing("probing the disk", logSpare, func(*bbolt.Tx) error { return nil }) // the store itself reports a failure

		t.mu.Lock()
		defer t.mu.Unlock()

		close(t.probe)
		t.probe = nil
	}()

	return t.probe
}
