package succession

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// Suspension returns the commands that suspend a member which no longer serves, after the given aborts of its sessions.
func Suspension(m *ownership.Member, aborts []ownership.Command) []ownership.Command {
	return append(aborts, ownership.Suspend{Node: m.Node, Inc: m.Inc})
}

// SuspendWithdrawn returns the commands for a member that has withdrawn. It is never resumed.
func SuspendWithdrawn(t *ownership.Table, m *ownership.Member) []ownership.Command {
	if m.Suspended {
		return nil
	}

	// If all hosts stop, no target takes over. A later abort would need a Resume.
	if len(placement.Eligible(t, placement.Any)) == 0 {
		return Suspension(m, t.AbortHandoffs(m.Node))
	}

	return Suspension(m, nil)
}

// MirroredOwners returns the serving owners whose shards a member has on its own disk, in an embedded store or a checkpoint.
// The member's next Join ends those mirrors, and must wait until each owner is either known to run or suspended.
// If an owner is dead, its Suspend then precedes the Join in the log. That order proves that the owner
// acknowledged no write without the mirror, so the shard can resume from the mirror's disk.
func MirroredOwners(t *ownership.Table, mirror segue.NodeID, checkpointed bool) []ownership.Member {
	var owners []ownership.Member

	storage := t.Members[mirror].Storage
	if storage != ownership.StorageLocal && !checkpointed {
		return nil
	}

	for _, s := range t.All() {
		if s.Mirror.Session == 0 || s.Mirror.Node != mirror || !t.Serves(s.Owner, s.OwnerInc) {
			continue
		}

		if owner := t.Members[s.Owner]; owner.Storage == storage && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}

	return owners
}

// OwnerInDoubt reports whether the fence of a mirror must wait, because one of its [MirroredOwners] may have ended
// and is not suspended yet. Like a Join, the fence would leave no proof that the mirror's copy is current.
func OwnerInDoubt(t *ownership.Table, ev *Evidence, mirror segue.NodeID, checkpointed bool) bool {
	return slices.ContainsFunc(MirroredOwners(t, mirror, checkpointed), func(owner ownership.Member) bool {
		return new(ev.Members[owner.Node]).mayHaveEnded()
	})
}
