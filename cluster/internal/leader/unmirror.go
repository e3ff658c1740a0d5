package leader

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// An ending tracks a mirror session that the leader wants to end.
type ending struct {
	since int64 // when the leader first wanted to end it, by Config.Clock
	look  int   // the last pass over the table that wanted to end it
}

// mirrored returns a function that reports whether a shard should have a mirror. A shard in an embedded store
// keeps its mirror even after its last process is gone. The log does not record that the shard is empty, so if the
// owner failed without a mirror, the shard would be unavailable until the owner's disk returned.
func (w *work) mirrored(t *ownership.Table) func(segue.ShardID) (should, known bool) {
	return func(id segue.ShardID) (should, known bool) {
		should, known = w.live.Leases.Reports.Mirrored(id)

		if s := t.At(id); !should && !s.AssignedMirror.IsZero() {
			should = w.local.Machine.OwnerStorage(s) == ownership.StorageLocal && w.live.Leases.Reports.Count(id) == 0
		}

		return should, known
	}
}

// deferUnmirroring drops the commands that end a mirror until the shards' owners have renewed their leases again.
// An owner may have just died, leaving the only copy of its state on the mirror.
func (w *work) deferUnmirroring(t *ownership.Table, cmds []ownership.Command) []ownership.Command {
	maps.DeleteFunc(w.endings, func(_ segue.SessionID, e ending) bool { return e.look < w.looks-1 })

	return slices.DeleteFunc(cmds, func(cmd ownership.Command) bool {
		end, ok := cmd.(ownership.OutOfSync)
		if !ok {
			return false
		}

		e, wanted := w.endings[end.Session]
		if !wanted {
			e.since = w.live.Leases.Now()
		}

		e.look = w.looks

		if w.endings == nil {
			w.endings = map[segue.SessionID]ending{}
		}

		w.endings[end.Session] = e

		return slices.ContainsFunc(end.Shards, func(shard segue.ShardID) bool {
			m := t.Members[t.At(shard).Owner]

			return !w.live.Leases.RenewedSince(&m, e.since)
		})
	})
}
