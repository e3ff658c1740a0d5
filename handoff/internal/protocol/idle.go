package protocol

import (
	"iter"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
)

// Queries reach neither a mirror nor a store, so only the node that runs a process knows how long it has been
// unused. That time is therefore never part of a record: it accompanies the cutover, or is saved at a stop.

// sendsIdle reports whether the session passes idle times on. After a pairing, the processes still serve here.
func (r *Replica) sendsIdle() bool { return !r.session.Pair }

// idleAtCutover returns the idle time to send with a process.
func (r *Replica) idleAtCutover(p *process) time.Duration {
	if !r.sendsIdle() || r.cfg.IdleTime == nil {
		return 0
	}

	return r.cfg.IdleTime(p.addr)
}

// PackedIdleTimes returns the known idle times of the processes that arrived in blocks and have not been unpacked
// for the host yet.
func (r *Replica) PackedIdleTimes(now int64) iter.Seq2[segue.Address, time.Duration] {
	return func(yield func(segue.Address, time.Duration) bool) {
		for addr, ref := range byaddress.All(r.dir.packed) {
			m := ref.member()

			c, _ := m.Contents() // cannot fail: Arrival.Check decoded the same bytes
			if c.Idle > 0 && !yield(addr, c.Idle+time.Duration(now-ref.block.at)) {
				return
			}
		}
	}
}
