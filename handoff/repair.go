package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// The requests with which an operator reads and repairs a process, even an unreadable one.
const (
	MessageDescribe = record.MessageDescribe
	MessageRepair   = record.MessageRepair
)

// Queued returns the number of requests and due timers that wait for a process on this node.
func (d *Driver) Queued(shard segue.ShardID, addr segue.Address) (n int) {
	d.InspectAt(shard, addr, func(r *Replica) { n = r.Queued(addr) })

	return n
}

// A Held describes a replica's copy of a process. See [protocol.Held].
type Held = protocol.Held

// Holding calls f, under the shard's lock, with this node's copy of a process and the replica that has it.
func (d *Driver) Holding(shard segue.ShardID, addr segue.Address, f func(r *Replica, h *Held)) {
	d.at(shard, addr, func(r *Replica, at Moment, _ *Effects) { f(r, new(r.Holding(addr, at.Now))) })
}

// Mend reports that the stored record of a process is damaged, and returns whether the owner stores it again from memory.
// See [Replica.Mend].
func (d *Driver) Mend(shard segue.ShardID, addr segue.Address) (saves bool) {
	d.at(shard, addr, func(r *Replica, at Moment, out *Effects) { saves = r.Mend(addr, at, out) })

	return saves
}

// Remark stores the markers of a shard again, and reports whether it could. See [Replica.Remark].
func (d *Driver) Remark(shard segue.ShardID) (written bool) {
	d.with(shard, func(r *Replica, _ Moment, _ *Effects) { written = r.Remark() })

	return written
}

// Verified reports the outcome of [Storage].Verify: why the stored copy is unusable, or "" if it is intact.
func (d *Driver) Verified(shard segue.ShardID, id segue.SessionID, fault string) {
	d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Verified(id, frame.Clip(fault), out) })
}
