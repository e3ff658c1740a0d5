package rollout

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// handover is how long shards stay on a release after its callers have left, in milliseconds, if the other release lacks
// something that they call. The requests and turns in flight end meanwhile.
const handover = 1000

// ClientShare returns the percentage of the clients that belong to a rollout's target. The share is 0 in a stage that is limited
// to chosen processes. Unless clients go first, it is also 0 before the first shard has moved, and once the rollout has turned back.
func ClientShare(t *ownership.Table, ro *ownership.Rollout) int {
	o := notes.OrderOf(t, ro)
	now, before := o.Stages[ro.Stage], o.Before(ro.Stage)

	switch {
	case ro.Phase == ownership.RolledBack, chosenFor(t, ro).exclusive:
		return 0
	case o.First() == admin.ClientsFirst:
	case ro.Ledger.Shards == 0, ro.Back():
		return 0
	case o.First() == admin.ShardsFirst && now.Shards > before.Shards && !arrived(t, ro):
		return int(before.Clients)
	}

	return int(now.Clients)
}

// arrived reports whether the shards of the current stage have moved.
func arrived(t *ownership.Table, ro *ownership.Rollout) bool {
	if ro.Phase != ownership.Progressing && ro.Phase != ownership.Paused {
		return true
	}

	share, missing := progress(t, ro)

	return missing <= 0 && share.Moving == 0
}

// handsOver reports whether shards must still wait before they leave for a release that lacks something.
func handsOver(t *ownership.Table, ro *ownership.Rollout, now int64) bool {
	if now-ro.Updated >= handover {
		return false
	}

	o := notes.OrderOf(t, ro)
	if ro.Back() {
		return o.Adds
	}

	return o.Removes && o.Before(ro.Stage).Shards == 0
}

// sendNeeded assigns the shards for which calls wait, ahead of their stage. It spares nodes that are short of memory.
func sendNeeded(t *ownership.Table, ro *ownership.Rollout) []ownership.Command {
	needed := notes.Needed.Of(ro.Revision).Read(t).Value
	if len(needed) == 0 {
		return nil
	}

	p := plan{t: t, ro: ro}
	due := slices.DeleteFunc(p.with(ro.To, free), func(id segue.ShardID) bool { return !slices.Contains(needed, id) })

	p.assign(due, len(due), placement.Eligible(t, func(m *ownership.Member) bool {
		return m.Release == ro.To && !t.Profiles[m.Node].Declines()
	}))

	return p.commands()
}

// deserted reports whether the target release has lost its nodes in a stage that moves only clients.
func deserted(t *ownership.Table, ro *ownership.Rollout, share Share) bool {
	return share.At+share.Moving == 0 && !hosted(t, ro.To) && notes.OrderOf(t, ro).Stages[ro.Stage].Shards == 0
}
