package rollout

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// back returns the next commands of a rollback. It assigns all shards on the target release to the source release
// in one stage, and cancels pending moves to the target release.
func back(t *ownership.Table, ro *ownership.Rollout, now int64) []ownership.Command {
	var (
		p                = plan{t: t, ro: ro}
		open, stuck, due []segue.ShardID // open: moving or waiting; stuck: held; due: not yet assigned
		reason           string
	)

	for i := range t.Shards {
		id, s := segue.ShardID(i), &t.Shards[i]

		switch {
		case s.Owner.IsZero():
		case t.Members[s.Owner].Release != ro.To:
			p.takeBack(id, s)

			if p.undecided(s) {
				open = append(open, id)
			}
		default:
			switch standingOf(t, s, ro.From, ro.Since) {
			case free:
				due = append(due, id)
			case busy:
				if p.overrides(s) {
					due = append(due, id)
				} else {
					open = append(open, id)
				}
			case held:
				stuck = append(stuck, id)
				reason = s.Hold.Reason
			case at, coming, leaving:
				open = append(open, id)
			}
		}
	}

	waits := len(due) > 0 && handsOver(t, ro, now)
	if !waits {
		p.assign(due, len(due), placement.Eligible(t, placement.OfRelease(ro.From)))
	}

	cmds := p.commands()

	switch {
	case len(cmds) > 0, waits:
		return cmds
	case len(due) > 0:
		message := "no node of release " + ro.From + " is left to roll back to"
		if ro.Automatic() && ro.Message != "" { // it says why the release is rejected
			message += "; " + ro.Message
		}

		return advance(ro, ownership.Failed, ro.Stage, message, now)
	case len(open) > 0, p.drained:
		return nil
	case len(stuck) > 0:
		return advance(ro, ownership.Failed, ro.Stage, fmt.Sprintf(
			"%d shards cannot return to release %s and are held on release %s: %s", len(stuck), ro.From, ro.To, reason), now)
	}

	return advance(ro, ownership.RolledBack, ro.Stage, ro.Message, now)
}

// takeBack cancels a shard's move to the release that is being rolled back. It leaves a drain's move alone,
// because a drain chooses that release only as a last resort.
func (p *plan) takeBack(id segue.ShardID, s *ownership.Shard) {
	switch {
	case s.Assigned.IsZero() || p.t.Members[s.Assigned].Release != p.ro.To:
	case drains(s) && p.t.Members[s.Owner].Draining:
		p.drained = p.drained || s.Hold.Reason == ""
	default:
		p.cancelMoves([]segue.ShardID{id})
	}
}

// undecided reports whether a shard may still end up on the release that is being rolled back, because a handoff
// to that release is open or the shard's owner is dead.
func (p *plan) undecided(s *ownership.Shard) bool {
	return (s.Session.Moves() && p.t.Members[s.Session.To].Release == p.ro.To) || !p.t.Live(s.Owner, s.OwnerInc)
}

// overrides reports whether the rollback may replace a shard's current assignment. The owner must be live, and the
// assignment must not come from a drain, because the drain would assign the shard again.
func (p *plan) overrides(s *ownership.Shard) bool {
	return p.t.Live(s.Owner, s.OwnerInc) && !drains(s)
}
