package fsm

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A mirrorSwitch is the replacement of a mirror by a standby that has a complete copy. The owner logs it as
// AssignMirror, OutOfSync, Open and Commit, and the table lists no mirror from the second entry to the last.
type mirrorSwitch struct {
	standby segue.NodeID
	inc     segue.Incarnation
	epoch   segue.Epoch
}

// mirrorSwitches is derived from the log. No command depends on it, and snapshots omit it.
type mirrorSwitches map[segue.ShardID]mirrorSwitch

// Switching reports whether a standby with every acknowledged write is about to be listed as a shard's mirror. The
// result is only a hint. Call it within [Machine.View].
func (m *Machine) Switching(shard segue.ShardID) bool {
	_, ok := m.switches[shard]

	return ok
}

// begin records the switches that a command starts, before it is applied. A node that is both owner and leader proposes
// AssignMirror in either role, and only the owner's proposal starts a switch. The two can be told apart, because a leader
// neither repeats an assignment nor names the target of a move.
func (all mirrorSwitches) begin(t *ownership.Table, proposer uint64, cmd ownership.Command) {
	assign, _ := cmd.(ownership.AssignMirror)

	for _, move := range assign.Moves {
		if int(move.Shard) >= len(t.Shards) {
			continue
		}

		s := &t.Shards[move.Shard]
		expected := move.To == s.AssignedMirror || (move.To == s.Assigned && s.Hold.Reason == "")

		if expected && proposer == t.Members[s.Owner].Start && s.Mirror.Session != 0 && move.To != s.Mirror.Node {
			all[move.Shard] = mirrorSwitch{standby: move.To, inc: t.Members[move.To].Inc, epoch: s.Epoch}
		}
	}
}

// prune forgets the switches that an applied command has completed or made impossible.
func (all mirrorSwitches) prune(t *ownership.Table, cmd ownership.Command) {
	open, _ := cmd.(ownership.Open)

	maps.DeleteFunc(all, func(shard segue.ShardID, sw mirrorSwitch) bool {
		s := &t.Shards[shard]

		switch {
		case s.Epoch != sw.epoch, !t.Serves(sw.standby, sw.inc):
			return true
		case s.Session.ID != 0:
			return s.Session.To != sw.standby
		}

		refused := slices.ContainsFunc(open.Shards, func(at ownership.ShardEpoch) bool { return at.Shard == shard })

		return refused || s.AssignedMirror != sw.standby
	})
}
