package cluster

import (
	"github.com/segue-cluster/segue/cluster/ownership"
)

// suspend returns the commands that suspend hosts whose leases have expired, and resume those that are in contact
// again.
func (w *work) suspend(t *ownership.Table) []ownership.Command {
	var (
		cmds  []ownership.Command
		ready = t.Level >= ownership.LevelSuspend
	)

	for _, id := range sorted(t.Members) {
		m := t.Members[id]

		switch {
		case m.Fenced || !m.Hosting:
		case m.Suspended: // may be this node, suspended by a former leader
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

// ended reports whether a member's lease has expired. If so and forGood is set, renewals are refused until the
// member resumes, including any that arrive while the suspension is being committed.
func (l *leases) ended(m *ownership.Member, forGood bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.since == 0 {
		return false
	}

	h := l.of(m)
	if !h.over && l.listen()-max(h.open, l.resetAt) < l.length {
		return false
	}

	if forGood {
		h.over, h.runs = true, false
		l.held[m.Node] = h
	}

	return true
}

// back reports whether a suspended member has asked to renew its lease.
func (l *leases) back(m *ownership.Member) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.since != 0 && l.of(m).back
}
