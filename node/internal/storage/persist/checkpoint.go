package persist

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Time limits of a checkpoint.
const (
	SettleTimeout = 2 * time.Second // wait for running turns, before the checkpoint is first written without them
	settleEvery   = 5 * time.Millisecond
	lateTurns     = 8 * time.Second // minimum further wait for those turns
	rewriteEvery  = time.Second
	maxRetry      = 5 * time.Second // between two attempts after a failure
)

// A Checkpointer writes the shards of a node that has stopped serving to its data directory.
type Checkpointer struct {
	Dir     *checkpoint.Dir
	Cluster *cluster.Cluster
	Driver  *handoff.Driver
	Host    *host.Host
	Memory  *memlimit.Governor
	Moment  func() handoff.Moment
	Log     *slog.Logger
	Final   func() // called, perhaps repeatedly, once the checkpoint will not be written again

	// Pending are the shards of earlier checkpoints that this node has not restored yet. They are written again,
	// because the Raft entry that gives them back to this node may be committed without this node knowing.
	Pending map[segue.ShardID]checkpoint.Shard

	// Results of the last write.
	Processes int
	Lacking   []segue.ShardID                   // shards with fewer processes than their census
	busy      map[segue.ShardID][]segue.Address // recorded as lost: a turn was running
}

// Save writes the first checkpoint. It waits for running turns until settling is done. After a failure, as on a full
// disk, the node still has its state, so Save tries again until retrying is done.
func (c *Checkpointer) Save(settling, retrying context.Context) error {
	for backoff := (clock.Backoff{Min: rewriteEvery, Max: maxRetry}); ; {
		err := c.Dir.Seal()
		if err == nil {
			err = c.write(settling)
		}

		if err == nil {
			return nil
		}

		deadline, _ := retrying.Deadline()
		c.Log.ErrorContext(retrying, "failed to write checkpoint; keeping the state and retrying",
			"err", err, "for", max(time.Until(deadline), 0).Round(time.Second))

		if !backoff.Wait(retrying) {
			return err
		}
	}
}

// write writes the checkpoint. It waits for running turns until ctx is done.
func (c *Checkpointer) write(ctx context.Context) error {
	shards := 0
	c.Processes, c.busy = 0, map[segue.ShardID][]segue.Address{}
	c.Lacking = nil

	err := c.Dir.Write(c.Driver.Self().Inc, func(yield func(checkpoint.Shard, error) bool) {
		for s := range c.shards(ctx) {
			if !yield(s, nil) {
				return
			}

			shards++
			c.Processes += len(s.Processes)

			if !s.Complete() {
				c.Lacking = append(c.Lacking, s.ID)
			}
		}
	})
	if err != nil {
		return err
	}

	c.Log.InfoContext(ctx, "wrote checkpoint", "shards", shards, "processes", c.Processes)

	if len(c.Lacking) > 0 {
		c.Log.ErrorContext(ctx, "the checkpoint lacks processes; this node's memory will be retained", "shards", c.Lacking)
	}

	if len(c.busy) == 0 {
		c.Final()
	}

	return nil
}

// shards encodes what the node holds, one shard at a time.
func (c *Checkpointer) shards(ctx context.Context) func(yield func(checkpoint.Shard) bool) {
	return func(yield func(checkpoint.Shard) bool) {
		for _, id := range slices.Sorted(maps.Keys(c.Pending)) {
			if !yield(c.Pending[id]) {
				return
			}
		}

		for home := range segue.ShardID(c.Cluster.Shards()) {
			for _, s := range c.encode(ctx, home) {
				if _, pending := c.Pending[s.ID]; !pending && !yield(s) {
					return
				}
			}
		}
	}
}

// encode returns what this node holds of a shard and its quarantined processes.
func (c *Checkpointer) encode(ctx context.Context, home segue.ShardID) (held []checkpoint.Shard) {
	for len(c.working(home)) > 0 {
		if !clock.Pause(ctx, settleEvery) {
			c.abandonQueries()

			break
		}
	}

	unleased, _ := c.Cluster.Unleased()

	at := c.Moment()
	at.Outage += int64(unleased)

	c.Driver.Cut(home, func(id segue.ShardID, r *handoff.Replica) {
		s := checkpoint.Shard{ID: id, Coverage: new(r.KeptCoverage())}

		busy := r.Working()
		if len(busy) > 0 {
			c.busy[home] = append(c.busy[home], busy...)
		}

		r.Keep(at, func(e *handoff.Effect) {
			e.Shard = home

			if slices.Contains(busy, e.Process) { // its state may be half changed
				s.Processes = append(s.Processes, checkpoint.Process{Address: e.Process.String(), Ver: e.Ver})
			} else {
				c.Memory.AwaitCollection()
				s.Processes = append(s.Processes, c.Host.Export(e))
			}
		})

		held = append(held, s)
	})

	return held
}

// abandonQueries stops waiting for stuck queries. They change nothing, so their processes can be saved.
func (c *Checkpointer) abandonQueries() {
	for _, t := range c.Driver.Stuck(SettleTimeout / 2) {
		if t.Ver > 0 && !t.Writes {
			c.Driver.Abandon(&t, handoff.Sealed{})
		}
	}
}

func (c *Checkpointer) working(id segue.ShardID) (list []segue.Address) {
	c.Driver.Cut(id, func(_ segue.ShardID, r *handoff.Replica) { list = append(list, r.Working()...) })

	return list
}

// Complete rewrites the checkpoint whenever a process that was too busy to be saved finishes its turn, until the
// deadline. It follows Save, so all other processes are already saved if SIGKILL arrives during the wait.
func (c *Checkpointer) Complete(ctx context.Context, deadline time.Time) {
	defer c.Final()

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

		if err := c.write(immediately); err != nil {
			c.Log.ErrorContext(ctx, "failed to write checkpoint", "err", err)
		}
	}

	for _, busy := range c.busy {
		for _, addr := range busy {
			c.Log.ErrorContext(ctx, "failed to checkpoint a process; its state is lost",
				"process", addr.String(), "because", "its handler has not returned")
		}
	}
}
