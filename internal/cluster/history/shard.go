package history

import (
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// shards describes a command's effect on the shards that it changed.
func (n *eventBuilder) shards(cmd ownership.Command) {
	if r, ok := cmd.(ownership.ReportLoss); ok {
		n.loss(r)

		return
	}

	if len(n.res.Changes) == 0 {
		return
	}

	first := &n.res.Changes[0]
	before, after := &first.Before, &first.After
	n.about = true
	many := plural(len(n.res.Changes), "shard")

	if n.pairing(cmd, before, many) {
		return
	}

	switch c := cmd.(type) {
	case ownership.Place:
		n.Node = n.name(c.Node)
		n.say(ShardPlaced, "%s got %s", n.Node, many)
	case ownership.Assign:
		n.Rollout = c.Rollout
		n.say(ShardAssigned, "%s assigned%s", many, causeOf(c.Cause))
	case ownership.HoldShards:
		n.Node = n.name(after.Owner)
		n.say(ShardHeld, "%s held at %s: %s", many, n.Node, strings.TrimSuffix(c.Process+": "+c.Reason, ": "))
	case ownership.Quarantine:
		n.about, n.Shards = false, []segue.ShardID{c.Shard}
		n.Node = n.name(after.Owner)
		n.say(ProcessQuarantined, "%s quarantined on %s: %s", c.Process, n.Node, c.Reason)
	case ownership.Unhold:
		n.say(ShardReleased, "%s no longer held", many)
	case ownership.Open:
		n.move(c.From, c.To, before.Rollout)
		n.say(ShardMoving, "%s moving from %s to %s", many, n.Node, n.To)
	case ownership.Commit:
		n.move(before.Owner, after.Owner, before.Rollout)
		n.say(ShardMoved, "%s with %s moved from %s to %s", many, plural(processesOf(c), "process"), n.Node, n.To)
	case ownership.Abort:
		n.move(before.Session.From, before.Session.To, before.Rollout)
		n.say(ShardReturned, "%s stayed at %s: %s", many, n.Node, c.Reason)
	case ownership.OutOfSync:
		n.Node, n.To = n.name(after.Owner), n.name(before.Mirror.Node)
		n.say(ShardAlone, "%s of %s no longer mirrored by %s", many, n.Node, n.To)
	case ownership.Recover:
		n.Node, n.To = n.name(before.Owner), n.name(after.Owner)
		n.say(ShardTaken, "%s took over its copies of %s from %s", n.To, many, n.Node)
	case ownership.Reassign:
		n.Node, n.To = n.name(before.Owner), n.name(after.Owner)
		n.reassigned(c, many)
	case ownership.AcceptLosses:
		n.say(LossAccepted, "losses in %s accepted by %s%s", many, c.Actor, because(c.Reason))
	default: // other commands, such as AssignMirror or a membership change, yield no shard event
		n.about = false
	}
}

// move records the two nodes of a session, and its rollout.
func (n *eventBuilder) move(from, to segue.NodeID, rollout segue.Revision) {
	n.Node, n.To = n.name(from), n.name(to)
	n.Rollout = rollout
}

func (n *eventBuilder) reassigned(c ownership.Reassign, many string) {
	if c.Lost == 0 {
		n.say(ShardTaken, "%s took over %s from %s", n.To, many, n.Node)

		return
	}

	n.Alert, n.Lost = AlertLoss, c.Lost
	n.say(LossRecorded, "%s lost with %s; %s took over the shard, and calls to lost processes fail unless their kind restarts empty",
		plural(int(c.Lost), "process"), n.Node, n.To)
}

func processesOf(c ownership.Commit) int {
	processes := 0
	for _, tally := range c.Shards {
		processes += int(tally.Processes)
	}

	return processes
}

// pairing reports whether cmd opens, commits or aborts a pairing session. It describes a commit or an abort;
// opening yields no event.
func (n *eventBuilder) pairing(cmd ownership.Command, before *ownership.Shard, many string) bool {
	s := before.Session
	from, to := n.name(s.From), n.name(s.To)

	switch c := cmd.(type) {
	case ownership.Open:
		n.about = !c.Pair

		return c.Pair
	case ownership.Commit:
		if s.Pair {
			n.Node, n.To = from, to
			n.say(ShardMirrored, "%s of %s mirrored by %s", many, from, to)
		}
	case ownership.Abort:
		if s.Pair {
			n.Node = from
			n.To = to
			n.Rollout = before.Rollout
			n.say(ShardAlone, "%s of %s not mirrored by %s: %s", many, from, to, c.Reason)
		}
	default:
		return false
	}

	return s.Pair
}

func (n *eventBuilder) loss(c ownership.ReportLoss) {
	if n.res.Err() != nil {
		return
	}

	n.Node, n.Shards = n.name(c.Node), []segue.ShardID{c.Shard.Shard}

	if c.Reset {
		if len(n.res.Changes) > 0 {
			n.say(LossReset, "losses of shard %d were cleared", c.Shard.Shard)
		}

		return
	}

	// A repeated report records no loss, and so yields no event.
	if k := len(n.t.Losses); k > 0 && n.t.Losses[k-1].Index == n.res.Index {
		l := &n.t.Losses[k-1]
		n.Rollout = l.Rollout
		n.Alert = AlertLoss
		n.Lost = l.Count
		n.say(LossRecorded, "%s of shard %d lost with %s", plural(int(l.Count), "process"), l.Shard, n.Node)
	}
}

func (n *eventBuilder) rollouts(r Reading, cmd ownership.Command) {
	switch c := cmd.(type) {
	case ownership.RolloutStart:
		if ro, ok := n.t.Rollout(n.res.Revision); ok && ro.Since == n.res.Index {
			n.Rollout = ro.Revision
			n.say(RolloutStarted, "rollout %d from %s to %s was started by %s%s", ro.Revision, ro.From, ro.To, ro.Actor, because(ro.Reason))

			if ro.Undoes != 0 {
				n.Alert = AlertRollback
			}
		}
	case ownership.RolloutAdvance:
		n.operator(c)
		n.hook(r, c)

		ro, ok := n.t.Rollout(c.Revision)

		switch {
		case !ok || n.res.Err() != nil:
			return
		case ro.Phase != r.rollout.Phase:
			n.Alert = phaseAlert(&r.rollout, ro)
			n.say(RolloutPhase, "rollout %d is %s%s", ro.Revision, ro.Phase, because(ro.Outcome()))
		case ro.Stage != r.rollout.Stage:
			n.say(RolloutStage, "rollout %d advanced to %s", ro.Revision, notes.OrderOf(n.t, ro).Describe(ro.Stage))
		default:
			return
		}

		n.Rollout = ro.Revision
	}
}

func causeOf(c ownership.Cause) string {
	switch c {
	case ownership.CauseRollout:
		return " by the rollout"
	case ownership.CauseDrain:
		return " away from a draining node"
	case ownership.CauseStop:
		return " away from a stopping node"
	case ownership.CauseNone, ownership.CauseOperator:
	}

	return ""
}

func because(reason string) string {
	if reason == "" {
		return ""
	}

	return ": " + reason
}

func plural(n int, one string) string {
	switch {
	case n == 1:
		return "1 " + one
	case strings.HasSuffix(one, "s"):
		return fmt.Sprintf("%d %ses", n, one)
	}

	return fmt.Sprintf("%d %ss", n, one)
}
