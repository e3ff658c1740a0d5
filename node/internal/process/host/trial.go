package host

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A Trial lasts while a rollback may return the processes to the former release, or a superseding release is about to take them.
// Meanwhile the host keeps retrying the timers and sent messages that it would give up, and expires nothing that the former release would
// keep. See docs/internals/standing.md.
type Trial struct {
	Former  string         // the release
	Rollout segue.Revision // that began the trial
	// Options returns the options of the former release's kinds, or nil if they are unknown.
	Options func() map[string]kind.Options
	PiledUp atomic.Pointer[string]    // the handler that has reached [PileUp], or nil
	mu      sync.Mutex                // guards the fields below
	early   map[string]uint64         // by kind; see [Trial.EarlyExpiries]
	failing map[string]map[cause]bool // by handler; see [Trial.noteRetry]
}

// Trial returns nil unless this release is on trial.
func (h *Host) Trial() *Trial { return h.trial.Load() }

// SetTrial begins a trial, or ends it if t is nil. The host then carries out what it has put off.
func (h *Host) SetTrial(t *Trial) {
	if t != nil {
		t.early, t.failing = map[string]uint64{}, map[string]map[cause]bool{}
	}

	if h.trial.Swap(t) != nil {
		h.work.group.Go(func() { h.resume(false) })
	}
}

// EarlyExpiries counts the expiries of a kind that were put off, and that the former release would have made much later or never.
// The trial may be nil.
func (t *Trial) EarlyExpiries(kindName string) uint64 {
	if t == nil {
		return 0
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	return t.early[kindName]
}

// earlyShare is the part of the former release's idle timeout before which an expiry is early.
const earlyShare = 0.75

// spare reports whether an expiry that is due must be put off, and then schedules its next check. The lock of r's set is held.
func (h *Host) spare(r *resident) bool {
	t := h.trial.Load()
	if t == nil {
		return false
	}

	name, idle := r.p.Addr.Kind, time.Duration(h.now()-r.used)
	kinds := t.Options()
	options, defined := kinds[name]

	timeout := min(options.IdleTimeout(), never)
	if timeout == 0 {
		timeout = never
	}

	wait := min(max(r.p.kind.IdleTimeout, refusedTimerDelay), never)

	switch {
	case defined && idle < timeout:
		wait = timeout - idle
	case kinds != nil:
		return false
	}

	if defined && idle.Seconds() < earlyShare*timeout.Seconds() {
		t.mu.Lock()
		t.early[name]++
		t.mu.Unlock()
	}

	h.scheduleExpiry(r, h.now()+int64(wait))
	r.spared = true

	return true
}

// resumeExpiry undoes [Host.spare].
func (h *Host) resumeExpiry(p *process) {
	s := &h.residents[p.shard]
	s.mu.Lock()
	defer s.mu.Unlock()

	if r := s.of(p); r != nil && r.spared {
		h.scheduleExpiry(r, r.expiry())
		r.spared = false
	}
}

// scheduleExpiry replaces the idle timer of r. The lock of its set is held.
func (h *Host) scheduleExpiry(r *resident, due int64) {
	if r.idle != nil {
		h.timers.disarm(r.idle)
	}

	r.idle = h.schedule(r.p, nil, idleTimer, due)
}
