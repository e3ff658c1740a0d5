package cluster

import (
	"github.com/segue-cluster/segue/cluster/ownership"
)

// suspend suspends the nodes whose leases have ended, and lets those resume that
// are heard again.
func (w *work) suspend(t *ownership.Table) []ownership.Command {
	var (
		cmds  []ownership.Command
		ready = t.Level >= ownership.LevelSuspend
	)

	for _, id := range sorted(t.Members) {
		m := t.Members[id]

		switch {
		case m.Fenced || !m.Hosting:
		case m.Suspended: // by a former leader, if it is this node
			if w.c.leases.back(&m) {
				cmds = append(cmds, readmit(t, &m))
			}
		case id == w.c.id:
		case !w.c.leases.ended(&m, ready):
		case ready:
			w.c.cfg.Logger.Warn("suspending a node whose lease expired", "node", m.Name, "id", id, "incarnation", m.Inc)
			cmds = append(cmds, ownership.Suspend{Node: id, Inc: m.Inc})
		default:
			if t.Behind(ownership.LevelSuspend) == "" {
				return []ownership.Command{ownership.SetLevel{Level: ownership.LevelSuspend}}
			}
		}
	}

	return cmds
}

// ended reports whether the lease of a member has run out. If it is over for good,
// it is not renewed any more: the node may ask while it is being suspended, and has
// to resume first.
func (l *leases) ended(m *ownership.Member, forGood bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return false
	}

	h := l.of(m)
	if !h.over && l.listen()-max(h.open, l.deaf) < l.length {
		return false
	}

	if forGood {
		h.over, h.runs = true, false
		l.held[m.Node] = h
	}

	return true
}

// back reports whether a suspended member was heard.
func (l *leases) back(m *ownership.Member) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.since != 0 && l.of(m).back
}
