package host

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/throttle"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A process is one process as this node hosts it. The protocol allows one task for it at a time, and only that
// task may use its content.
type process struct {
	image.Content

	kind *kind.Kind      // nil if this release does not define it
	in   *inbound        // received records and chunks that are not in the content yet
	slot *throttle.Slots // in which its latest turn took a slot, if any
	void atomic.Pointer[void]

	mu       sync.Mutex // guards the fields below: timers fire from outside
	timers   map[string]*timer
	dropped  bool
	indexed  bool // it has dead letters, and is listed in the [DeadIndex]
	resends  bool // it has messages that may be resent, and is listed in the [resendIndex]
	unopened bool // its record is not parsed yet, so its outbox is unknown
	parked   bool // listed in the host's registry of parked processes

	// The fields below are not guarded by mu. They are placed here to avoid padding.

	opaque  bool  // its record was packed for a node that cannot read it; such a node gets no deltas
	orphan  bool  // its previous node died, and its timers and messages are not marked as possible causes yet
	fetched bool  // its record came from the store, where it was passive
	adopted bool  // the running turn has replaced its content by that of a record
	Checked uint8 // marks of background scans (statescan, repack), guarded by the lock of its shard; see [LastingBits]

	// Package repack keeps these in the turns that write.
	Weight    uint8 // the last measured size, as a share of the largest allowed
	Unweighed uint8 // the writes that may run before the next measurement

	shard   segue.ShardID
	used    uint32       // the host's tick at its last use, 0 for never; guarded by the lock of its shard
	readers atomic.Int32 // running turns that only read
}

// A void is what the host knows of a process whose state is not in memory. It is immutable.
type void struct {
	alarm *timer // wakes a passive process

	// The loader's last error, and the time and version at which that lookup began.
	err   error
	began int64
	ver   uint64
}

// absent returns the void of p, or the zero one.
func (p *process) absent() void {
	if v := p.void.Load(); v != nil {
		return *v
	}

	return void{}
}

// uncheck clears the marks that last only until the process may change. Its shard is locked.
func (p *process) uncheck() {
	if p.Checked&^LastingBits != 0 { // a needless write would take the cache line from other processors
		p.Checked &= LastingBits
	}
}

// load parses any record that has arrived for a process, and decodes its state.
func (h *Host) load(p *process) error {
	if err := h.open(p); err != nil {
		return err
	}

	packed := image.Packed(p.Undecoded())
	err := p.Load()

	if packed && p.State != nil {
		p.opaque = true
	}

	return err
}

// loadArrived loads a process that a session has brought, and returns the text of any error.
func (h *Host) loadArrived(p *process) string {
	before := p.State

	err := h.load(p)
	if errors.Is(err, image.ErrHeld) { // the record may be readable
		return ""
	}

	h.noteParked(p)

	if p.State != before {
		h.Arrived(&p.Content)
	}

	return errorText(err)
}

// adopt gives a process the content and the timers of a record.
func (h *Host) adopt(p *process, r *handoff.Record) {
	p.Unweighed = 0
	h.tallies.Delete(p)

	h.images.Open(&p.Content, r)
	h.notifyOutbox(p)
	h.setTimers(p, r.Timers)
	h.DeadLetters.update(p)
	h.poisoned.update(p)
	h.observers.staged(p.Addr, p.Is(image.Staged))
	h.suspect(p)
}

// envelope parses any record that has arrived for a process, and adds the process's timers to env.
func (h *Host) envelope(p *process, env image.Envelope) (image.Envelope, error) {
	err := h.open(p)

	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.timers) == 0 {
		return env, err
	}

	env.Timers, env.Due = p.encodeTimers(h.now())

	return env, err
}

// encode returns the image of a process, with its timers.
func (h *Host) encode(p *process, to image.Audience, env image.Envelope) (image.Image, error) {
	env, err := h.envelope(p, env)
	if err != nil {
		return image.Image{}, err
	}

	return h.images.Encode(&p.Content, to, env)
}

// mirrors returns how many mirrors the kind of the process asks for.
func (p *process) mirrors() int {
	if p.kind == nil {
		return 0
	}

	return p.kind.Mirrors
}

func (p *process) timerCount() int {
	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.timers)
}

func (p *process) hasTimer(id string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.timers[id] != nil
}
