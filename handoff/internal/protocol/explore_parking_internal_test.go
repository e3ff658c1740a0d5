package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Parking in the exploration: node A stops, and gives node B a process that B cannot read, either
// with its held shard or, if the plan has home, out of quarantine. Later the process returns to A.

const unreadMark = '?'

func encodeUnread(state []byte, ver uint64) record.Sealed {
	s := encode(state, ver)
	s.Bytes[0] = unreadMark

	return s
}

// unread reports whether a host keeps a record even if it cannot read it.
func (w *world) unread(s record.Sealed) bool {
	return s.Bytes != nil && s.Bytes[0] == unreadMark && !w.breaks("an unread record is kept")
}

// parkedShard returns the ID of the shard that is parked, and its record if it exists yet.
func (w *world) parkedShard() (segue.ShardID, *ownership.Shard) {
	if w.plan.home {
		return 1, w.top().At(1)
	}

	return 0, w.top().At(0)
}

func (w *world) parkActions(add adder) {
	id, s := w.parkedShard()
	assign := func(w *world, to int, cause ownership.Cause) {
		w.commit(ownership.Assign{Moves: []ownership.Move{{Shard: id, To: nodeID(to)}}, Cause: cause})
	}

	switch {
	case s == nil, w.undone, !s.Assigned.IsZero():
	case s.Owner == nodeID(nodeA):
		add(false, func(w *world) bool { assign(w, nodeB, ownership.CauseStop); return true }, "shard %d is to be PARKED at B", id)
	default:
		add(false, func(w *world) bool {
			w.undone = true
			assign(w, nodeA, ownership.CauseNone)
			w.commit(ownership.Unhold{Shards: []segue.ShardID{id}})

			return true
		}, "shard %d is UNPARKED", id)
	}
}

// unparked reports whether the process has been at B and is back at A.
func (w *world) unparked() bool {
	_, s := w.parkedShard()

	return w.undone && s.Owner == nodeID(nodeA)
}

func parkingPlans(faults int, kinds string) []plan {
	plans := []plan{{name: "a held shard", sessions: 2}, {name: "a quarantined process", sessions: 3, home: true}}

	for i := range plans {
		p := &plans[i]
		p.processes = 1
		p.requests = [2]int{1, 0}
		p.faults = faults
		p.kinds = kinds
		p.parks = true
		p.misfit = true
		p.atomic = true
	}

	return plans
}
