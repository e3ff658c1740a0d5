package cluster

import (
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// suspend returns the commands that suspend hosts which have withdrawn or whose leases have expired, and resume those
// that are in contact again.
func (w *work) suspend(t *ownership.Table) []ownership.Command {
	var cmds []ownership.Command

	for _, id := range sorted(t.Members) {
		m := t.Members[id]

		switch {
		case m.Fenced || !m.Hosting:
		case w.c.profiles.of(&m).Withdrawn && (m.Suspended || partnered(t, id)):
			cmds = append(cmds, succession.SuspendWithdrawn(t, &m)...)
		case m.Suspended: // may be this node, suspended by a former leader
			if w.c.leases.Readmit(&m, w.c.leases.now()) {
				cmds = append(cmds, readmit(t, &m))
			}
		case id == w.c.id:
		case w.c.doubts(&m) && t.Profiles[id].Sick == "": // a sick node is silent on purpose
		case w.c.leases.RevokeToSuspend(&m, w.c.leases.now()):
			w.c.cfg.Logger.Warn("suspending a node whose lease expired", "node", m.Name, "id", id, "incarnation", m.Inc)
			cmds = append(cmds, ownership.Suspend{Node: id, Inc: m.Inc})
		}
	}

	return cmds
}
