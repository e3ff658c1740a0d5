package succession

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// candidates returns a view of the table whose only hosts are the members that satisfy accept, and may take a shard of
// which they have no copy.
func (d *decider) candidates(o *orphan, accept func(*ownership.Member) bool) *ownership.Table {
	view := *d.t
	view.Members = maps.Clone(d.t.Members)

	for id, m := range view.Members {
		m.Hosting = m.Hosting && accept(&m) && !d.ev.Members[id].Withdrawn && !d.keepsPartOnDisk(&m, o)
		view.Members[id] = m
	}

	return &view
}

// keepsPartOnDisk reports whether a member owns a quarantined process of the shard, and may have to resume it from its
// disk. Giving it the shard would end the quarantine. Its disk would then have neither a copy of the shard nor a
// quarantined process to offer, and the process would be lost with the shard.
func (d *decider) keepsPartOnDisk(m *ownership.Member, o *orphan) bool {
	running := !new(d.ev.Members[m.Node]).mayHaveEnded() && !notes.Restoring.Of(m.Inc).Read(d.t).Value

	return slices.ContainsFunc(d.t.Quarantined, func(q ownership.Quarantined) bool {
		return q.Process != "" && q.Home == o.id && q.Shard.Owner == m.Node && (!running || q.Shard.OwnerInc != m.Inc)
	})
}
