package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/clustertime"
)

// State holds the phase of a node and, once it has joined, its handoff driver.
type State struct {
	Cluster *cluster.Cluster
	Clock   clock.Clock
	Time    func() clustertime.Instant // the cluster's time, for timestamps that other nodes read

	Started   chan struct{}   // closed when the driver is published
	Stopped   chan struct{}   // closed when the node no longer serves
	MayLoad   <-chan struct{} // closed once stored shards may be loaded
	Draining  atomic.Bool
	Frozen    atomic.Bool // a checkpoint is being written: nothing is served
	Restoring atomic.Bool // a checkpoint is being restored: nothing is served or received

	AwaitsSuccessor atomic.Bool // the drain does not give up for lack of a host
	LastHost        atomic.Bool // the node awaits a successor and no other host stays, so clients have no alternative
	Reference       atomic.Bool // the node drains, but serves on so that a new release can be compared with it

	driver atomic.Pointer[handoff.Driver]
}

// ErrStopped is returned for calls through a node that has stopped.
var ErrStopped = fmt.Errorf("this node has stopped: %w", segue.ErrStopping)

var errStarting = errors.New("the node has joined and is catching up with the Raft log")

// Driver is nil until this node is a member and knows the shards.
func (lc *State) Driver() *handoff.Driver { return lc.driver.Load() }

// Wait waits until calls can be made.
func (lc *State) Wait(ctx context.Context) error {
	select {
	case <-lc.Started:
		return nil
	case <-lc.Stopped:
		return ErrStopped
	case <-ctx.Done():
		return lc.NotReady()
	}
}

// WaitFor waits up to limit for the data plane to start. Peers may learn that this node is a member, and send it
// requests, before it has learned that itself.
func (lc *State) WaitFor(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	select {
	case <-lc.Started:
		return nil
	case <-ctx.Done():
		return segue.ErrRetry
	}
}

// Err returns ErrStopped once the node no longer serves.
func (lc *State) Err() error {
	select {
	case <-lc.Stopped:
		return ErrStopped
	default:
		return nil
	}
}

// NotReady returns why calls cannot be made yet.
func (lc *State) NotReady() error {
	if why := lc.Cluster.Waiting(); why != nil {
		return fmt.Errorf("the node has not joined a cluster yet: %w", why)
	}

	return errStarting
}

// Moment returns the time and the state of the lease, from one clock reading. The handoff driver passes a moment
// to a replica with each input.
func (lc *State) Moment() handoff.Moment {
	now := lc.Clock()
	serves := lc.Cluster.LeasedAt(now) && !lc.Frozen.Load() && !lc.Restoring.Load()

	return handoff.Moment{Now: now, Lease: serves, Doubtful: lc.Cluster.DoubtfulAt(now), Outage: lc.Cluster.Outage()}
}

// Leased tells the driver, if there is one, that the node has a lease.
func (lc *State) Leased() {
	if d := lc.driver.Load(); d != nil {
		d.Leased()
	}
}

// Counts returns the number of processes in each shard that this node owns. A quarantined process counts as a
// shard of its own.
func (lc *State) Counts() map[segue.ShardID]uint64 {
	d := lc.driver.Load()
	if d == nil {
		return nil
	}

	return d.Report()
}

// Fire passes a due timer to the driver, if there is one.
func (lc *State) Fire(shard segue.ShardID, addr segue.Address, id string) {
	if d := lc.driver.Load(); d != nil {
		d.Fire(shard, addr, id)
	}
}

// Runs reports whether turns of a process are run by this node.
func (lc *State) Runs(addr segue.Address) bool {
	runs := false
	if d := lc.Driver(); d != nil {
		d.InspectAt(segue.ShardOf(addr, lc.Cluster.Shards()), addr, func(r *handoff.Replica) { runs = r.Runs(addr) })
	}

	return runs
}

// ServeHandoff serves one session as its target.
func (lc *State) ServeHandoff(ctx context.Context, conn net.Conn, peer segue.NodeID) {
	const pollEvery = 5 * time.Millisecond

	d := lc.driver.Load()

	for lc.Restoring.Load() {
		if !clock.Pause(ctx, pollEvery) {
			return
		}
	}

	if d != nil {
		d.Serve(ctx, conn, peer)
	}
}

// Publish makes the driver available to all components.
func (lc *State) Publish(d *handoff.Driver) {
	lc.driver.Store(d)
	close(lc.Started)
}

// Count returns the number of processes that this node holds in a shard.
func (lc *State) Count(shard segue.ShardID) (n int) {
	lc.Driver().Inspect(shard, func(r *handoff.Replica) { n = r.Count() })

	return n
}
