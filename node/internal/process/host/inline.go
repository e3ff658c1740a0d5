package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// Prompt reports whether a message of a kind may run on the goroutine that reads a connection.
func (h *Host) Prompt(kind, message string) bool {
	k := h.kinds[kind]
	if k == nil {
		return false
	}

	m := k.Handlers[message]

	return m != nil && m.Prompt
}

// RequestInline passes a request for a non-blocking kind to the driver. If its turn can start at
// once, it runs on this goroutine, after the shard's lock was released. Turns that are queued
// meanwhile go to workers, so a caller never runs more than one.
func (h *Host) RequestInline(shard segue.ShardID, addr segue.Address, req *handoff.Request, ticket handoff.Ticket) {
	var (
		t *task
		c *pool
	)

	h.driver.RequestInline(shard, addr, req, ticket, func(e *handoff.Effect, v *view.View) bool {
		p, _ := h.procs[shard].Get(addr)
		if p == nil || !p.ready() || e.Timer != "" || e.Request.Body.Name != req.Body.Name {
			return false
		}

		c = h.work.borrow()
		if c == nil {
			return false
		}

		h.working[shard].Add(1)
		t = h.turnTask(p, e, v)

		return true
	})

	if t != nil {
		defer c.inline.Done()

		h.do(t)
		h.work.recycle(t)
	}
}

// ready reports whether a turn of p runs its handler without waiting for a loader, an
// activation hook, or the chunks of a large state.
func (p *process) ready() bool { return p.Is(image.Live) && !p.Chunked() && p.kind.Activate == nil }
