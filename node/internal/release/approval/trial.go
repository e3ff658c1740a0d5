package approval

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// followTrial tells the host whether its processes may return to another release.
func (g *Guard) followTrial(t *ownership.Table) {
	current := g.Host.Trial()

	switch former, revision := fallback(t, g.Release); {
	case former == "":
		g.Host.SetTrial(nil)
	case current == nil || current.Former != former || current.Rollout != revision:
		options := func() map[string]kind.Options { return g.Catalogs.OptionsOf(former) }
		g.Host.SetTrial(&host.Trial{Former: former, Rollout: revision, Options: options})
	}
}

// fallback returns the release to which a rollback or an undo takes the shards of a release, or "" if that is not on trial. The
// revision is that of the rollout which began the trial.
func fallback(t *ownership.Table, release string) (string, segue.Revision) {
	for i := range slices.Backward(t.Rollouts) {
		ro := &t.Rollouts[i]
		former, confirmed := ro.From, ro.Phase == ownership.Completed

		switch {
		case ro.From == release && ro.Undoes != 0:
			former, confirmed = ro.To, ro.Phase == ownership.RolledBack
		case ro.To != release:
			continue
		case ro.Undoes != 0:
			return "", 0
		}

		if confirmed || (ro.Phase.Ended() && !mayReturn(t, release, former)) {
			return "", 0
		}

		return former, cmp.Or(ro.Undoes, ro.Revision)
	}

	return "", 0
}

// mayReturn reports whether the shards that a release has after its rollback can still go to the former release.
func mayReturn(t *ownership.Table, release, former string) bool {
	for id, m := range t.Members {
		if m.Hosting && m.Release == former && (!m.Fenced || t.Awaited(id)) {
			return rights.Read(t).Recorded(release).Standing != admin.Approved
		}
	}

	return false
}
