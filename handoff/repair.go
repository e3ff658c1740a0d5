package handoff

import (
	"github.com/segue-cluster/segue"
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
	d.InspectAt(shard, addr, func(r *Replica) { n = protocol.Queued(r, addr) })

	return n
}
