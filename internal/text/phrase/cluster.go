package phrase

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// SlowFlag is the code of a member's flag that repeats a reason of the status about its processors, disk or network.
const SlowFlag = "slow"

// Code makes a code of the API readable.
func Code(code string) string { return strings.ReplaceAll(code, "_", " ") }

// Shards formats the shard counts that are not zero.
func Shards(c admin.ShardCounts) string {
	var words []string

	for _, w := range [...]struct {
		n    int
		what string
	}{{c.Owned, "owned"}, {c.Moving, "moving"}, {c.Held, "held"}, {c.Waiting, "waiting"}, {c.Unowned, "unowned"}, {c.Lost, "lost"}} {
		if w.n > 0 {
			words = append(words, fmt.Sprintf("%d %s", w.n, w.what))
		}
	}

	if len(words) == 0 {
		return "none"
	}

	return strings.Join(words, ", ")
}

// A Reason says why a cluster is not healthy, with the command that follows from it, if there is one.
type Reason struct{ Text, Command string }

// Reasons returns the reasons of a status. Nodes that are rejected alike share one, without the message of the rollout.
func Reasons(s *admin.Status) (list []Reason) {
	nodes, index := map[string]int{}, map[string]int{} // by the cause of a rejection

	for i, text := range s.Reasons {
		//stylecheck:prose only shortens the output, with any wording
		if node, cause, ok := strings.Cut(text, " is rejected: "); ok {
			cause = withoutMessage(cause, s.Rollout)

			nodes[cause]++
			if nodes[cause] > 1 {
				list[index[cause]].Text = fmt.Sprintf("%d nodes are rejected: %s", nodes[cause], cause)

				continue
			}

			text, index[cause] = node+" is rejected: "+cause, len(list)
		}

		list = append(list, Reason{Text: text})
		if i < len(s.Next) {
			list[len(list)-1].Command = s.Next[i]
		}
	}

	return list
}

// withoutMessage removes the message of a rollout from a text, which may quote it without the gate's name and the hint.
func withoutMessage(text string, ro *admin.RolloutSummary) string {
	if ro == nil || ro.Message == "" {
		return text
	}

	bare := strings.TrimPrefix(strings.TrimSuffix(ro.Message, AcceptHint(ro.Revision)), admin.GateAnswers+": ")

	return strings.NewReplacer(": "+ro.Message, "", ": "+bare, "").Replace(text)
}

// Next returns the commands that an operator can run on a rollout in progress.
func Next(ro *admin.RolloutSummary) []string {
	watch := fmt.Sprintf("segue rollout status %d --watch", ro.Revision)
	abort := fmt.Sprintf("segue rollout abort %d", ro.Revision)

	switch ro.Phase { //nolint:exhaustive // other phases get the default commands below
	case admin.Baking:
		return []string{"segue rollout undo", fmt.Sprintf("segue rollout finalize %d", ro.Revision)}
	case admin.RollingBack:
		return []string{watch}
	case admin.Paused, admin.Gating:
		return []string{fmt.Sprintf("segue rollout resume %d", ro.Revision), abort}
	}

	return []string{watch, abort}
}

// StageTime formats how long a rollout waits after each stage.
func StageTime(ms int64) string {
	if ms == admin.StageHold {
		return "after each stage, until resumed"
	}

	return Took(time.Duration(ms)*time.Millisecond) + " after each stage"
}

// Bake formats a rollout's bake period and, while it bakes, the time left.
func Bake(ro *admin.RolloutSummary, now time.Time) string {
	bake := time.Duration(ro.BakeMS) * time.Millisecond
	if ro.Phase != admin.Baking {
		return Took(bake)
	}

	left := bake - now.Sub(ro.Updated)
	if len(ro.Gates) > 0 && left < -time.Second {
		return fmt.Sprintf("%s, extended by %s so far; undo still moves no state", Took(bake), Duration(-left))
	}

	return fmt.Sprintf("%s, %s left; until then undo moves no state", Took(bake), Took(max(left, 0)))
}

// Placed names a member together with its machine: the configured name, or else the member's address if that tells machines apart.
func Placed(m *admin.Member) string {
	addr, err := netip.ParseAddrPort(m.Addrs.Gossip)

	switch {
	case m.Machine != "":
		return m.Node + " on machine " + m.Machine
	case err != nil || m.Host == "" || addr.Addr().IsLoopback() || strings.Contains(m.Node, addr.Addr().String()):
		return m.Node
	}

	return m.Node + " on machine " + addr.Addr().String()
}
