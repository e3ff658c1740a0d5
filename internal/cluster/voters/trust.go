package voters

import (
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

// fallback returns the release that serves if the provisional ones fail. The nodes of those may all crash, or be deleted, at the
// same time, so the quorum should not depend on them.
func fallback(t *ownership.Table, record *rights.Record) string {
	if ro, onTrial := placement.ExtendedTrial(t); onTrial && record.Approved() == ro.To {
		return ro.From
	}

	if ro, active := t.Active(); active && !ro.Back() && record.Returns(ro) {
		return ro.To
	} else if active {
		return ro.From
	}

	return record.Source("")
}

// isProvisional reports whether a member hosts a release that is on trial or not approved. A keeper runs no application code, so
// its release does not matter.
func (k *planner) isProvisional(m *ownership.Member) bool {
	if !m.Hosting || m.Release == k.fallback {
		return false
	}

	recorded, own := k.record.Recorded(m.Release), k.record.Of(m).Standing
	tried := recorded.Rollout != 0 && recorded.Standing != admin.Superseded // also while an extended trial or an undo lasts

	return tried || (own != admin.Approved && own != admin.Superseded)
}

// growthLimit returns the largest number of voters in which the provisional ones are a minority, given the
// nonvoters that could be promoted. There is no limit if all are provisional.
func (k *planner) growthLimit(ready []nodeState) int {
	established := len(with(slices.Concat(k.voters, ready), func(x *nodeState) bool { return !x.provisional }))
	if established == 0 {
		return k.wanted
	}

	return 2*established - 1
}
