package cluster

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// ID returns this node's ID.
func (c *Cluster) ID() segue.NodeID { return c.local.ID }

// Start returns the random token that identifies this run of the node.
func (c *Cluster) Start() uint64 { return c.local.Start }

// Inc returns this node's incarnation, or 0 before it has joined.
func (c *Cluster) Inc() segue.Incarnation { return c.local.Inc() }

// Joined reports whether this incarnation is a member.
func (c *Cluster) Joined() bool { return c.local.Joined() }

// Status returns this node's report about itself.
func (c *Cluster) Status() request.Status { return c.local.Status() }

// Leased reports whether this node may serve its shards now.
func (c *Cluster) Leased() bool { return c.local.Leased() }

// Unleased returns how long this node has been without a lease: 0 while it has one, and false if it never had one.
func (c *Cluster) Unleased() (time.Duration, bool) { return c.local.Unleased() }

// Yielding returns why this node must refuse calls in favor of a second cluster, or nil.
func (c *Cluster) Yielding() error { return c.local.Yielding() }

// DiskAllowance returns the time that slow disks may currently add to a change of the table.
func (c *Cluster) DiskAllowance() time.Duration { return c.local.DiskAllowance() }

// LeasedAt is [local.Node.Leased] for a caller that has just read the clock.
func (c *Cluster) LeasedAt(now int64) bool { return c.local.Holder.Leased(now) }

// DoubtfulAt reports whether this node has been out of contact with the leader for long enough
// to have been fenced, with a 10% margin.
func (c *Cluster) DoubtfulAt(now int64) bool { return c.local.Holder.Doubtful(now) }

// Outage returns the total time without a lease between this node's first and latest leases,
// in nanoseconds.
func (c *Cluster) Outage() int64 { return int64(c.local.Holder.Outage()) }

// Entered returns a channel that is closed when this incarnation has joined.
func (c *Cluster) Entered() <-chan struct{} { return c.local.Entered }

// Returns announces that this node is stopping with a checkpoint (see [local.Config].Kept). Its
// shards are then reserved for it, even by peers that can detect its exit.
func (c *Cluster) Returns() {
	c.local.Stop.Apply(stopstate.Return)
	c.local.RefreshMeta()
}

// LowDisk is the free space, in bytes, below which a disk counts as full.
const LowDisk = consensus.LowSpace

// DiskFree returns the free bytes on the data directory's disk, and false if there is no data
// directory or the amount is unknown.
func (c *Cluster) DiskFree() (bytes uint64, known bool) { return c.local.Store.Free() }

// DiskStalls reports whether this node is waiting for its disk. It applies no log entries
// during a stall.
func (c *Cluster) DiskStalls() bool { return c.local.Store.Stalls() }

// DirectoryLost reports whether the data directory was removed or replaced while the node was
// running. The node cannot restart from it.
func (c *Cluster) DirectoryLost() bool { return c.local.Store.Lost() }

// ProbeDisk returns how long a write to this node's Raft log takes. It makes one if none was measured lately, which continues when ctx
// is done.
func (c *Cluster) ProbeDisk(ctx context.Context) (time.Duration, error) {
	return c.local.Store.Probe(ctx)
}

// Lapsing reports whether this node is letting its lease expire, so that its mirrors take over.
func (c *Cluster) Lapsing() bool { return c.live.Lapsing() }

// ReportedUnproven reports whether the leader may consider this node's release unchecked or incompatible.
func (c *Cluster) ReportedUnproven() bool { return c.live.ReportedUnproven() }
