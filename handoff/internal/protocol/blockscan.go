package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
)

// EachMember visits the processes that arrived in blocks and have not been unpacked yet, so the host does not know
// them.
func (r *Replica) EachMember(visit func(addr segue.Address, bytes int, timers []record.Timer)) {
	for addr, ref := range byaddress.All(r.dir.packed) {
		var extras record.Extras

		if ref.wake() > 0 { // a member with timers always has a wake-up time
			extras, _ = record.DecodeExtras(ref.member().Extras) // cannot fail: Arrival.Check decoded the same bytes
		}

		visit(addr, int(ref.block.members[ref.index].size), extras.Timers)
	}
}
