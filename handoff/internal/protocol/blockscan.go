package protocol

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// EachMember visits the processes that are still in blocks, for which the host has no entry.
func EachMember(r *Replica, visit func(addr segue.Address, bytes int, timers []record.Timer)) {
	for addr, ref := range r.dir.packed.All() {
		var extras record.Extras

		if ref.wake() > 0 { // otherwise it has no timers
			extras, _ = record.DecodeExtras(ref.member().Extras) // the check of the block has decoded them
		}

		visit(addr, int(ref.block.members[ref.index].size), extras.Timers)
	}
}
