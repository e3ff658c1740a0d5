package rollout

import (
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
)

func forward(t *ownership.Table, ro *ownership.Rollout, now int64) []ownership.Command {
	if ro.Unstarted {
		return advance(ro, ownership.RollingBack, ro.Stage, ro.Reason, now)
	}

	if ro.Overspent() {
		return overspent(ro, now)
	}

	switch share, missing := progress(t, ro); {
	case missing > 0 && handsOver(t, ro, now):
		return nil
	case missing > 0:
		return send(t, ro, share, missing, now)
	case deserted(t, ro, share):
		return send(t, ro, share, 0, now)
	case share.Moving > 0:
		return sendNeeded(t, ro)
	case ro.Stage+1 < len(ro.Stages):
		return reached(t, ro, now)
	case ro.Bake > 0:
		return advance(ro, ownership.Baking, ro.Stage, stayedMessage(ro, share), now)
	default:
		return advance(ro, ownership.Completed, ro.Stage, stayedMessage(ro, share), now)
	}
}

// progress returns the target release's share, and how many more shards the current stage must assign. A stage that has its share
// does not wait for the shards that move ahead of theirs, so these do not count as moving.
func progress(t *ownership.Table, ro *ownership.Rollout) (share Share, missing int) {
	share = shareOf(t, ro.To, ro.Since)
	if c := chosenFor(t, ro); c.exclusive {
		return share, c.missing(t, ro)
	}

	lacking := want(share.Total, notes.OrderOf(t, ro).Stages[ro.Stage].Shards) - share.At - share.Held
	if lacking <= 0 && notes.Needed.Of(ro.Revision).Read(t).Found {
		share.Moving = 0
	}

	return share, lacking - share.Moving
}

// overspent pauses or rolls back a rollout that has exceeded its budget of unmovable processes.
func overspent(ro *ownership.Rollout, now int64) []ownership.Command {
	to := ownership.Paused
	if ro.Budget.Abort {
		to = ownership.RollingBack
	}

	last := ownership.Held{}

	for _, list := range [][]ownership.Held{ro.Ledger.Held, ro.Ledger.Quarantined} {
		if len(list) > 0 {
			last = list[len(list)-1]
		}
	}

	return advance(ro, to, ro.Stage, fmt.Sprintf("%d processes could not move (limit %d): %s: %s",
		ro.Ledger.Stayed(), ro.Budget.Most+ro.Budget.Spent, last.Process, last.Reason), now)
}

// send adds n shards to the target release's share. It first cancels moves away from that release, and then
// assigns other shards.
func send(t *ownership.Table, ro *ownership.Rollout, share Share, n int, now int64) []ownership.Command {
	p := plan{t: t, ro: ro}
	first := chosenFor(t, ro)
	stay := first.among(p.with(ro.To, leaving))
	p.cancelMoves(stay[:min(n, len(stay))])

	n -= len(p.canceledMoves)
	hosts := placement.Eligible(t, placement.OfRelease(ro.To))

	if len(hosts) > 0 {
		p.assign(first.among(p.with(ro.To, free)), n, hosts)

		return p.commands()
	}

	// The target release has no host. Wait until drains and failovers have taken all shards off it, then roll
	// back.
	if nothing := share.At == 0 && share.Moving == 0 && len(stay) == 0 && len(p.with(ro.To, busy)) == 0; nothing && hosted(t, ro.From) {
		ending := ownership.Deserted
		if ro.Ledger.Restarts > 0 && !rights.Survives(t, ro.From, ro.Since) {
			ending = ownership.Outage
		}

		return advance(ro, ownership.RollingBack, ro.Stage, ending.Message(ro.To), now)
	}

	return p.commands()
}
