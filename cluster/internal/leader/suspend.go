package leader

import (
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// suspend returns the commands that suspend hosts which have withdrawn or whose leases have expired, and resume those
// that are in contact again.
func (w *work) suspend(t *ownership.Table) []ownership.Command {
	var cmds []ownership.Command

	for _, id := range local.SortedIDs(t.Members) {
		m := t.Members[id]

		switch {
		case m.Fenced || !m.Hosting:
		case w.live.Profiles.Of(&m).Withdrawn && (m.Suspended || local.Partnered(t, id)):
			cmds = append(cmds, succession.SuspendWithdrawn(t, &m)...)
		case m.Suspended: // may be this node, suspended by a former leader
			if w.live.Leases.Readmit(&m, w.live.Leases.Now()) {
				cmds = append(cmds, readmit(t, &m))
			}
		case id == w.local.ID:
		case w.live.Doubts(&m) && t.Profiles[id].Sick == "": // a sick node is silent on purpose
		case w.live.Leases.RevokeToSuspend(&m, w.live.Leases.Now()):
			w.cfg.Logger.Warn("suspending a node whose lease expired", "node", m.Name, "id", id, "incarnation", m.Inc)
			cmds = append(cmds, ownership.Suspend{Node: id, Inc: m.Inc})
		}
	}

	return cmds
}
