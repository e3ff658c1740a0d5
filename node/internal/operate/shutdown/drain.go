package shutdown

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/operate/dataplane"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
	"github.com/segue-cluster/segue/node/internal/storage/persist"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
)

// Drainer hands off or checkpoints the state of a stopping node.
type Drainer struct {
	Name           segue.NodeName
	Cluster        *cluster.Cluster
	Host           *host.Host
	Restorer       *persist.Restorer
	Lifecycle      *lifecycle.State
	Rescuer        *recall.Rescuer
	Plane          *dataplane.Plane
	Writer         *durable.Writer // nil without durability
	Log            *slog.Logger
	DrainTimeout   time.Duration
	SuccessorWait  time.Duration
	DataDir        string
	Ephemeral      bool                  // DataDir is deleted with the node
	KeepState      bool                  // write a checkpoint when the whole cluster stops
	NotifyStopping func(context.Context) // called when the drain begins
	Busy           func() bool           // reports whether the application's server has open requests; nil without one
	// HandOverBackups waits until other nodes have this node's backups. It returns a function that deletes them here.
	HandOverBackups func(context.Context) (release func(context.Context))

	evidence disposal.Evidence
	left     bool
	heirs    atomic.Pointer[ownership.Heirs] // nil until the drain lowers its demands
}

// Left reports whether [Drainer.Drain] has handed everything over and left the cluster.
func (dr *Drainer) Left() bool { return dr.left }

// Evidence returns what [Drainer.Drain], if it ran, has established about the state that is still in memory.
func (dr *Drainer) Evidence() disposal.Evidence { return dr.evidence }

// Unavailable returns an error once this node has stopped serving and no other host stays to take over.
func (dr *Drainer) Unavailable() error {
	if _, hosts := dr.Cluster.Remaining(); hosts == 0 && dr.Lifecycle.Frozen.Load() {
		return lifecycle.ErrStopped
	}

	return nil
}

// How long a drain waits before it leaves the state on disk instead.
const (
	peersFullTimeout   = 5 * time.Second // for a peer to free memory
	absentOwnerTimeout = 5 * time.Second // for an owner of which this node is the former mirror
)

var (
	errPeersFull   = errors.New("all other hosts are low on memory")
	errCopyKept    = errors.New("this node has the mirror's copy of shards whose owner is absent")
	errMirrorsStop = errors.New("the mirrors are stopping or suspended")
	errVoteKept    = errors.New("failed to pass on any vote of this node, and the other members may have no quorum without it; " +
		`start it again with its data directory, or run "segue raft recover" on one of them`)
)

// Drain hands everything over and leaves. It returns the deadline of the drain, and an
// error if state was lost or left in the data directory although other hosts remain.
func (dr *Drainer) Drain(ctx context.Context) (time.Time, error) {
	dr.Lifecycle.Draining.Store(true)
	dr.Log.InfoContext(ctx, "draining", "node", dr.Name.String())
	dr.NotifyStopping(ctx)

	by := time.Now().Add(dr.DrainTimeout)

	draining, cancel := context.WithDeadline(ctx, by)
	defer cancel()

	err := dr.handOver(draining)
	left, copyKept := err == nil, errors.Is(err, errCopyKept)
	dr.left, dr.evidence.Successor.Admitted = left, left

	switch {
	case err != nil && dr.Writer != nil:
		err = dr.stopStored(ctx, by, err)
	case err != nil:
		err = dr.stopUndrained(ctx, by, err)
	default:
		dr.Log.InfoContext(ctx, "drained and left", "node", dr.Name.String())
	}

	if err == nil {
		dr.Cluster.Table(func(t *ownership.Table) { err = lostBy(t, dr.Cluster.ID(), dr.Cluster.Inc()) })
	}

	if err == nil && copyKept {
		err = fmt.Errorf("%w; the copy stays in %s, and until that owner returns the shards may wait for this node: %s",
			errCopyKept, dr.DataDir, ownership.AwaitAdvice(dr.Cluster.ID()))
	}

	if err == nil && !left && dr.Cluster.StrandsMembers() {
		err = errVoteKept
	}

	return by, err
}

// handOver leaves the cluster. After the wait for a successor, a node with a data directory gives up early if only
// a former mirror's copy is left or, unless the directory is ephemeral, if no peer has the memory for its shards.
func (dr *Drainer) handOver(ctx context.Context) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	wait := dr.successorWait(ctx)
	dr.Lifecycle.AwaitsSuccessor.Store(wait > 0)

	watcher.Go(func() { dr.awaitSuccessor(ctx, wait) })
	watcher.Go(func() { cancel(dr.chooseHeirs(ctx)) })
	watcher.Go(func() {
		if dr.DataDir != "" && clock.Pause(ctx, wait) {
			watcher.Go(func() { cancel(watchAbsentOwners(ctx, dr.Cluster)) })

			if dr.hasLastingDisk() {
				cancel(watchPeerMemory(ctx, dr.Cluster))
			}
		}
	})

	dr.awaitRequests(ctx)
	dr.Host.Stopping.Store(true)

	if d := dr.Lifecycle.Driver(); d != nil {
		r := &rescuer{Rescuer: dr.Rescuer, driver: d, log: dr.Log}
		r.fetch() // fetch the states of stuck processes from their mirrors before the drain replaces those
		watcher.Go(func() { r.run(ctx) })
		watcher.Go(func() { announceOverdue(ctx, dr.Cluster) })
		watcher.Go(func() { dr.keepSchedule(ctx, d) })

		defer time.AfterFunc(handlerWaitOf(ctx), dr.Host.StopLingering).Stop()

		awaitAdoption(ctx, d, dr.DrainTimeout/2)
	}

	return dr.leave(ctx)
}

func (dr *Drainer) leave(ctx context.Context) error {
	release := func(context.Context) {}

	err := dr.Cluster.LeaveAfter(ctx, func() {
		if dr.Writer != nil {
			dr.Writer.Retire(ctx)
		}

		release = dr.HandOverBackups(ctx)
	})
	if err == nil {
		release(ctx)
	}

	return err
}

// watchPeerMemory returns errPeersFull once every possible target has been low on memory,
// and no shard has left this node, for peersFullTimeout. It returns nil when ctx is done.
func watchPeerMemory(ctx context.Context, c *cluster.Cluster) error {
	for before, since := 0, time.Now(); clock.Pause(ctx, peersFullTimeout/20); {
		profiles := c.Restricted()
		owned := 0
		full := false

		c.Table(func(t *ownership.Table) {
			targets := placement.Hosts(t.WithProfiles(profiles), placement.Any)
			full = len(targets) > 0 && !slices.ContainsFunc(targets, func(id segue.NodeID) bool { return !profiles[id].LowMemory })

			for _, s := range t.All() {
				if s.Owner == c.ID() {
					owned++
				}
			}
		})

		if !full || owned == 0 || owned != before {
			before, since = owned, time.Now()
		} else if time.Since(since) >= peersFullTimeout {
			return errPeersFull
		}
	}

	return nil
}

// watchAbsentOwners returns errCopyKept once this node has been needed only as a former mirror for absentOwnerTimeout. A
// drain cannot move a former mirror's copy. It returns nil when ctx is done.
func watchAbsentOwners(ctx context.Context, c *cluster.Cluster) error {
	for since := time.Now(); clock.Pause(ctx, absentOwnerTimeout/20); {
		only := false

		c.Table(func(t *ownership.Table) {
			current := *t
			current.FormerMirrors = nil
			only = membership.Needed(t, c.ID()) && !membership.Needed(&current, c.ID())
		})

		if !only {
			since = time.Now()
		} else if time.Since(since) >= absentOwnerTimeout {
			return errCopyKept
		}
	}

	return nil
}

// stopUndrained ends a node whose drain failed with cause.
func (dr *Drainer) stopUndrained(ctx context.Context, by time.Time, cause error) error {
	members, hosts := dr.Cluster.Remaining()
	restoring := dr.Restorer.Latest() != 0
	keep := dr.KeepState || restoring || (hosts > 0 && dr.DataDir != "")

	if hosts > 0 || !errors.Is(cause, cluster.ErrNobody) {
		dr.Log.ErrorContext(ctx, "drain did not complete", "err", cause, "stays", dr.remaining())
	} else {
		dr.Log.InfoContext(ctx, "no node is available to take over")
	}

	if !keep && hosts == 0 {
		dr.reportDiscard(ctx)
	}

	if !keep && members == 0 {
		return nil
	}

	var (
		d      = dr.Lifecycle.Driver()
		held   = dr.count(d)
		began  = time.Now()
		writer *persist.Checkpointer
		err    error
	)

	dr.freeze(ctx)

	if keep && d != nil {
		retrying, cancel := context.WithDeadline(ctx, by)
		defer cancel()

		writer, err = dr.Plane.Checkpoint(retrying, d)
	}

	// Reserve the shards for this node's return, unless they are empty and another host can serve them.
	if restoring || (writer != nil && (hosts == 0 || writer.Processes > 0)) {
		dr.Cluster.Returns()
	}

	unconfirmed := dr.resign(ctx)

	// Until the leader knew of the stop, it could promote this node's mirrors, whose owners have then exited without an error.
	held.sole = max(held.sole, dr.count(d).assigned)

	if writer != nil {
		writer.Complete(ctx, by)
		dr.evidence.Successor.Admitted = len(writer.Lacking) == 0
	}

	what := phrase.Plural(held.sole, "process", "processes")

	switch {
	case err != nil:
		dr.Log.ErrorContext(ctx, "failed to write checkpoint", "err", err)

		return held.unsaved(time.Since(began), err)
	case hosts == 0:
		return nil
	case held.sole == 0:
		return unconfirmed
	case keep:
		return fmt.Errorf("%s could not be handed over (%w); this node's shards are checkpointed in %s and wait for it: %s",
			what, cause, dr.DataDir, ownership.AwaitAdvice(dr.Cluster.ID()))
	}

	return fmt.Errorf("%s lost: the drain failed (%w) and this node has no --data-dir to keep state in; see \"segue losses\"", what, cause)
}

// resign announces the stop to the leader. It returns an error if a shard of this node depends on a mirror that may not take over:
// one that is stopping too or, if the announcement fails, any, because the table may then list mirrors that have died.
func (dr *Drainer) resign(ctx context.Context) error {
	err := dr.Cluster.Resign(ctx)
	if err != nil {
		dr.Log.ErrorContext(ctx, "failed to announce the stop and transfer this node's vote", "err", err)
	}

	doubtful := 0

	dr.Cluster.Table(func(t *ownership.Table) {
		for _, s := range t.All() {
			mirror := t.Members[s.Mirror.Node]
			if s.Owner == dr.Cluster.ID() && s.Mirror.Session != 0 && (err != nil || mirror.Draining || mirror.Suspended) {
				doubtful++
			}
		}
	})

	if doubtful == 0 {
		return nil
	}

	why := errMirrorsStop
	if err != nil {
		why = fmt.Errorf("no leader confirmed that the mirrors can take over (%w)", err)
	}

	return fmt.Errorf("%s could not be handed over, and %w; "+
		`keep this node's data directory, if it has one, until "segue status" is healthy`, phrase.Plural(doubtful, "shard", "shards"), why)
}

// lostBy returns an error if the table records unaccepted losses of an incarnation.
func lostBy(t *ownership.Table, node segue.NodeID, inc segue.Incarnation) error {
	const maxNamed = 3

	var (
		count uint64
		named []string
	)

	for _, l := range t.Losses {
		if l.Node == node && l.Holder() == inc && l.Accepted == 0 {
			count += l.Count
			named = append(named, l.Names...)
		}
	}

	if count == 0 {
		return nil
	}

	which := ""
	if len(named) > 0 {
		which = fmt.Sprintf(", including %q", named[:min(len(named), maxNamed)])
	}

	return fmt.Errorf(`the shutdown lost %d of this node's processes%s; see "segue losses": %w`, count, which, segue.ErrProcessLost)
}

// remaining describes, for a log message, the shards that this node still owns and any known reasons.
func (dr *Drainer) remaining() []string {
	const most = 16

	var list []string

	others := 0

	dr.Cluster.Table(func(t *ownership.Table) {
		for id, s := range t.All() {
			if s.Owner != dr.Cluster.ID() || !t.Live(s.Owner, s.OwnerInc) {
				continue
			}

			what := fmt.Sprintf("shard %d", id)
			if q := t.Isolated(id); q != nil {
				what = q.Process
			}

			if s.Hold.Reason == "" || len(list) == most {
				others++
			} else {
				list = append(list, what+": "+s.Hold.Reason)
			}
		}
	})

	if others > 0 {
		list = append(list, fmt.Sprintf("%d shards", others))
	}

	return list
}
