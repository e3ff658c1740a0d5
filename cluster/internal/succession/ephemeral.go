package succession

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// prospects returns those of the owner's and the former mirror's copy. While another copy can serve, an awaited one in an
// ephemeral data directory counts as absent. Its node stays awaited for the shards that have no other copy.
func (d *decider) prospects(o *orphan) (own, mirrored prospect) {
	own, mirrored = d.ownerCopy(o), d.mirrorCopy(o)
	if own != offered && mirrored != offered && !d.resumesBehind(o) {
		return own, mirrored
	}

	if own == awaited && d.unlikelyToReturn(o, o.Owner) {
		own = absent
	}

	if mirrored == awaited && d.unlikelyToReturn(o, o.known.FormerMirror) {
		mirrored = absent
	}

	return own, mirrored
}

// resumesBehind reports whether a shard without other copies would get one that is behind, and not restart empty.
func (d *decider) resumesBehind(o *orphan) bool {
	_, _, found := d.behind(o)

	return found && o.known.Processes > 0 && o.known.Storage != ownership.StorageShared
}

// unlikelyToReturn reports whether a fenced node has declared its data directory as ephemeral, and has had the time to
// restart on it. A node that was fenced for its silence has had that time. A known exit is fenced at once, so the time is
// then counted from the fence.
func (d *decider) unlikelyToReturn(o *orphan, node segue.NodeID) bool {
	known := d.ev.Members[node]
	silent := known.Reserved && !known.Crashed && !known.Checkpointed

	return notes.Ephemeral.Of(d.t.Members[node].Inc).Read(d.t).Found && (silent || o.known.Orphaned >= d.ev.ReleaseWait)
}
