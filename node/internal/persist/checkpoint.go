package persist

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/node/internal/host"
)

// Time limits of a checkpoint.
const (
	SettleTimeout = 2 * time.Second // wait for running turns, before the checkpoint is first written without them
	settleEvery   = 5 * time.Millisecond
	lateTurns     = 8 * time.Second // minimum further wait for those turns
	rewriteEvery  = time.Second
)

// A Checkpointer writes the shards of a node that has stopped serving to its data directory.
type Checkpointer struct {
	Dir     *checkpoint.Dir
	Cluster *cluster.Cluster
	Driver  *handoff.Driver
	Host    *host.Host
	Moment  func() handoff.Moment
	Log     *slog.Logger

	// Pending are the shards of earlier checkpoints that this node has not restored yet. They are written again,
	// because the Raft entry that gives them back to this node may be committed without this node knowing.
	Pending map[segue.ShardID]checkpoint.Shard

	// Results of the last write.
	Processes int
	busy      map[segue.ShardID][]segue.Address // recorded as lost: a turn was running
}

// Write writes the checkpoint. It waits for running turns until ctx is done.
func (c *Checkpointer) Write(ctx context.Context) error {
	var ids []segue.ShardID

	c.Cluster.Table(func(t *ownership.Table) {
		for id := range t.All() {
			ids = append(ids, id)
		}
	})

	shards := 0
	c.Processes, c.busy = 0, map[segue.ShardID][]segue.Address{}

	err := c.Dir.Write(c.Driver.Self().Inc, func(yield func(checkpoint.Shard, error) bool) {
		for _, id := range ids {
			s, held := c.Pending[id]
			if !held {
				s, held = c.encode(ctx, id)
			}

			if !held {
				continue
			}

			if !yield(s, nil) {
				return
			}

			shards++
			c.Processes += len(s.Processes)
		}
	})
	if err == nil {
		c.Log.InfoContext(ctx, "wrote checkpoint", "shards", shards, "processes", c.Processes)
	}

	return err
}

// encode returns a shard, and false if this node does not hold it.
func (c *Checkpointer) encode(ctx context.Context, id segue.ShardID) (s checkpoint.Shard, held bool) {
	for len(c.working(id)) > 0 {
		if !clock.Pause(ctx, settleEvery) {
			break
		}
	}

	unleased, _ := c.Cluster.Unleased()
	at := c.Moment()
	at.Outage += int64(unleased)
	s.ID = id

	c.Driver.Inspect(id, func(r *handoff.Replica) {
		held, _ = r.Holds()
		if !held {
			return
		}

		busy := r.Working()
		if len(busy) > 0 {
			c.busy[id] = busy
		}

		r.Keep(at, func(e *handoff.Effect) {
			e.Shard = segue.ShardOf(e.Process, c.Cluster.Shards())

			if slices.Contains(busy, e.Process) { // its state may be half changed
				s.Processes = append(s.Processes, checkpoint.Process{Address: e.Process.String(), Ver: e.Ver})
			} else {
				s.Processes = append(s.Processes, c.Host.Export(e))
			}
		})
	})

	return s, held
}

func (c *Checkpointer) working(id segue.ShardID) (list []segue.Address) {
	c.Driver.Inspect(id, func(r *handoff.Replica) { list = r.Working() })

	return list
}

// Complete rewrites the checkpoint whenever a process that was too busy to be saved finishes its turn, until the
// deadline. It follows Write, so all other processes are already saved if SIGKILL arrives during the wait.
func (c *Checkpointer) Complete(ctx context.Context, deadline time.Time) {
	waiting, cancel := context.WithTimeout(ctx, max(time.Until(deadline), lateTurns))
	defer cancel()

	immediately, expire := context.WithCancel(ctx)
	expire()

	for len(c.busy) > 0 && clock.Pause(waiting, rewriteEvery) {
		ended := false
		for id, busy := range c.busy {
			ended = ended || len(c.working(id)) < len(busy)
		}

		if !ended {
			continue
		}

		if err := c.Write(immediately); err != nil {
			c.Log.ErrorContext(ctx, "failed to write checkpoint", "err", err)
		}
	}

	for _, busy := range c.busy {
		for _, addr := range busy {
			c.Log.ErrorContext(ctx, "failed to checkpoint a process; its state is lost", "process", addr.String(), "because", "its handler has not returned")
		}
	}
}
