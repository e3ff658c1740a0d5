package host

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// A resendIndex tracks the messages of this node's processes that may have been delivered and
// can be sent again. A message enters before its first delivery from this node, or with the
// record that brings it. It leaves only when its removal from the outbox is mirrored and stored.
type resendIndex struct {
	mu       sync.Mutex // guards outboxes; taken after process.mu
	outboxes map[*process][]handoff.Outgoing

	unopened atomic.Int64 // records that have arrived, and whose outboxes are not indexed yet
}

// set replaces the entry of p, or extends it. The lock of p is held.
func (x *resendIndex) set(p *process, list []handoff.Outgoing, extend bool) {
	if p.dropped {
		list, extend = nil, false
	}

	if len(list) == 0 && (extend || !p.resends) {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	if x.outboxes == nil {
		x.outboxes = map[*process][]handoff.Outgoing{}
	}

	if extend {
		list = slices.Concat(x.outboxes[p], list)
	}

	p.resends = len(list) > 0
	if p.resends {
		x.outboxes[p] = list
	} else {
		delete(x.outboxes, p)
	}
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

	x.set(p, nil, false)
}

// Listed reports the reply to an [OutboxMessage], before any of its messages is delivered.
func (h *Host) Listed(sender segue.Address, list []handoff.Outgoing) {
	shard := segue.ShardOf(sender, uint32(len(h.procs)))

	h.driver.Inspect(shard, func(*handoff.Replica) {
		if p, ok := h.procs[shard].Get(sender); ok {
			p.mu.Lock()
			defer p.mu.Unlock()

			h.resendable.set(p, list, false)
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

	for _, list := range x.outboxes {
		for i := range list {
			f(list[i].To, list[i].Request.Client)
		}
	}

	return true
}
