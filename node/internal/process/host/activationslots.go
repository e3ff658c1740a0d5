package host

import (
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// DefaultMaxActivations is the number of activation hooks of one kind that a node starts at a time.
const DefaultMaxActivations = 256

// activationSlots limits the concurrent activation hooks of a kind. A process without a slot waits outside a turn,
// so it can still move and be called. A request takes a slot even beyond the limit, because its caller may be a
// hook that holds a slot, and waiting could then deadlock.
type activationSlots struct {
	limit int

	mu      sync.Mutex // guards the fields below and resident.slot; taken after residentSet.mu
	held    int
	waiting []*resident // oldest first; may include some that are no longer queued
}

// A slot says whether a [resident] (a process during its stay on this node) awaits or holds an activation slot.
type slot uint8

const (
	slotNone slot = iota
	slotQueued
	slotHeld // until the hook returns or the stay ends, even while a hook suspected of a crash awaits its retry
)

var errActivationQueued = fmt.Errorf("the process is waiting for its turn to be activated: %w", segue.ErrRetry)

// takeSlot returns nil if r may be activated in this turn. Otherwise r gets another turn when a
// slot is free.
func (h *Host) takeSlot(r *resident, e *handoff.Effect) error {
	slots, s := r.slots, &h.residents[r.p.shard]

	s.mu.Lock()
	defer s.mu.Unlock()

	slots.mu.Lock()
	defer slots.mu.Unlock()

	switch requested := e.Request.Body.Name != ""; {
	case r.reason != "":
		return errRetired
	case r.slot == slotHeld:
		return nil
	case requested || slots.held < slots.limit:
		r.slot = slotHeld
		slots.held++

		return nil
	case r.slot == slotNone:
		r.slot, r.waited = slotQueued, true
		slots.waiting = append(slots.waiting, r)
	}

	return errActivationQueued
}

// releaseSlot ends the wait of r, or passes its slot on.
func (h *Host) releaseSlot(r *resident) {
	slots := r.slots
	if slots == nil {
		return
	}

	slots.mu.Lock()
	defer slots.mu.Unlock()

	if r.slot == slotHeld {
		slots.held--
	}

	r.slot = slotNone

	for len(slots.waiting) > 0 && slots.held < slots.limit {
		next := slots.waiting[0]
		slots.waiting[0] = nil
		slots.waiting = slots.waiting[1:]

		if next.slot == slotQueued {
			next.slot = slotHeld
			slots.held++

			h.schedule(next.p, nil, arrivalTimer, h.now())
		}
	}
}

// slotState returns whether r waits for a slot or holds one. The caller holds residentSet.mu.
func (r *resident) slotState() slot {
	slots := r.slots
	if slots == nil || r.state != nil {
		return slotNone
	}

	slots.mu.Lock()
	defer slots.mu.Unlock()

	return r.slot
}
