package membership

import (
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

const (
	// DeadRetention is how long a dead member is shown.
	DeadRetention = 24 * time.Hour
	// GoneRetention is how long a dead member is shown if its release is no longer running.
	GoneRetention = 10 * time.Minute
	// MaxDead is the number of dead members that are kept; the oldest are removed first. A
	// node without a data directory is a new member at each start, so a release in a crash
	// loop can create thousands.
	MaxDead = 256
)

// Forgotten returns the dead members that can be removed, oldest first. Each is fenced and has
// no shard, session or vote. Those beyond [MaxDead] are returned immediately. All others are
// kept during a rollout, which may roll back, and are otherwise returned once their retention
// has expired or a live node has their name.
func Forgotten(t *ownership.Table, votes func(segue.NodeID) bool, dead func(segue.NodeID) time.Duration) []ownership.Member {
	_, active := t.Active()
	releases, names := map[string]bool{}, map[string]bool{}

	var list []ownership.Member

	for id, m := range t.Members {
		switch {
		case !m.Fenced:
			releases[m.Release], names[m.Name] = true, true
		case !Needed(t, id) && !votes(id):
			list = append(list, m)
		}
	}

	slices.SortFunc(list, func(a, b ownership.Member) int { return cmp.Compare(a.Inc, b.Inc) })

	var over []ownership.Member

	for i, m := range list {
		retention := DeadRetention
		if !releases[m.Release] {
			retention = GoneRetention
		}

		if i < len(list)-MaxDead || (!active && (names[m.Name] || dead(m.Node) >= retention)) {
			over = append(over, m)
		}
	}

	return over
}

// Needed reports whether a node owns a shard or a quarantined process, takes part in a session, is a mirror, or has
// the saved copy of a former mirror.
func Needed(t *ownership.Table, id segue.NodeID) bool {
	mirrored := false

	for shard, s := range t.All() {
		if s.Owner == id || (s.Session.ID != 0 && (s.Session.From == id || s.Session.To == id)) ||
			(s.Mirror.Session != 0 && s.Mirror.Node == id) {
			return true
		}

		mirrored = mirrored || t.FormerMirrorOf(shard) == id
	}

	m := t.Members[id]
	if !mirrored || m.Fenced {
		return mirrored && t.Awaited(id)
	}

	return m.Storage == ownership.StorageLocal || notes.Restoring.Of(m.Inc).Read(t).Value
}
