package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// EachPending visits the armed timers and the undelivered messages of the processes in memory.
// The function runs under locks that turns need, so it must be brief.
func (h *Host) EachPending(visit func(holder segue.Address, kindName, message string)) {
	h.timers.mu.Lock()
	for _, t := range h.timers.heap {
		visit(t.p.Addr, t.p.Addr.Kind, t.body.Name)
	}
	h.timers.mu.Unlock()

	h.resendable.mu.Lock()
	defer h.resendable.mu.Unlock()

	for p, list := range h.resendable.lists {
		for i := range list {
			to, _ := segue.ParseAddress(list[i].To) // Send has checked it
			visit(p.Addr, to.Kind, list[i].Request.Body.Name)
		}
	}
}

// Served reports whether every node that can own a process of a kind defines a message.
func (h *Host) Served(kindName string, message any) (bool, error) {
	k := h.names[kindName]
	if k == nil {
		return false, kind.Unknown(h.names, kindName)
	}

	m, _, err := k.Route(message)
	if err != nil {
		return false, err
	}

	return h.Everywhere == nil || h.Everywhere(k.Name, m.Name), nil
}

// Served is [Host.Served].
func (t *Turn) Served(kindName string, message any) (bool, error) {
	return t.h.Served(kindName, message)
}
