package host

import (
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// An index holds a list for each of the few processes that have one, so that a reader need not
// visit all processes. The lists are never modified.
type index[T any] struct {
	mu    sync.Mutex // guards lists; taken after process.mu
	lists map[*process][]T
}

// set replaces the list of p. The flag listed tracks whether p has a list, so that processes without one skip the
// index's lock. The lock of p is held.
func (x *index[T]) set(p *process, listed *bool, list []T) {
	if p.dropped {
		list = nil
	}

	if !*listed && len(list) == 0 {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	if x.lists == nil {
		x.lists = map[*process][]T{}
	}

	*listed = len(list) > 0
	if *listed {
		x.lists[p] = list
	} else {
		delete(x.lists, p)
	}
}

// get returns the list of p.
func (x *index[T]) get(p *process) []T {
	x.mu.Lock()
	defer x.mu.Unlock()

	return x.lists[p]
}

// A resendIndex tracks the messages of this node's processes that may have been delivered and
// can be sent again. A message enters before its first delivery from this node, or with the
// record that brings it. It leaves only when its removal from the outbox is mirrored and stored.
type resendIndex struct {
	index[handoff.Outgoing]

	unopened atomic.Int64 // records that have arrived, and whose outboxes are not indexed yet
}

// setUnopened notes whether p has a record whose outbox is not indexed yet.
func (x *resendIndex) setUnopened(p *process, unopened bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case unopened && !p.unopened:
		x.unopened.Add(1)
	case !unopened && p.unopened:
		x.unopened.Add(-1)
	}

	p.unopened = unopened
}

// remove forgets a process that is gone.
func (x *resendIndex) remove(p *process) {
	x.setUnopened(p, false)

	p.mu.Lock()
	defer p.mu.Unlock()

	x.set(p, &p.resends, nil)
}

// Listed indexes the messages that were read from a sender's outbox. Call it before delivering any of them.
func (h *Host) Listed(sender segue.Address, list []handoff.Outgoing) {
	shard := segue.ShardOf(sender, uint32(len(h.procs)))

	h.driver.Inspect(shard, func(*handoff.Replica) {
		if p, ok := h.procs[shard].Get(sender); ok {
			p.mu.Lock()
			defer p.mu.Unlock()

			h.resendable.set(p, &p.resends, list)
		}
	})
}

// Resendable calls f for each message that may have been delivered and can be sent again, other
// than dead letters. It reports false if some are not known yet.
func (h *Host) Resendable(f func(receiver string, id handoff.ClientID)) (complete bool) {
	x := &h.resendable
	if x.unopened.Load() > 0 {
		return false
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	for _, list := range x.lists {
		for i := range list {
			f(list[i].To, list[i].Request.Client)
		}
	}

	return true
}
