package shutdown

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/node/internal/control"
	"github.com/segue-cluster/segue/node/internal/host"
)

const (
	rescueInterval = 100 * time.Millisecond // between two searches for stuck turns
	// How long a drain waits for a turn that it can abandon without loss.
	rescueAfter = 5 * time.Second
	// Bounds the last third of a drain, in which it waits for no turn.
	maxRescueReserve = 10 * time.Second
	reportTimeout    = 2 * time.Second // for recording one shard's losses
)

// A rescuer keeps stuck handlers from holding their shards on a stopping node.
type rescuer struct {
	driver *handoff.Driver
	// recall fetches a version of a process from the store or its mirror.
	recall func(mirror segue.NodeID, process segue.Address, version uint64) ([]byte, error)
	losses *host.StopLosses
	log    *slog.Logger

	records map[uint64][]byte // the state before each stuck turn, by turn
}

// fetch returns the stuck turns and copies their states from the mirrors, which may stop
// before the turns are abandoned.
func (r *rescuer) fetch() []handoff.StuckTurn {
	stuck, records := r.driver.Stuck(rescueInterval), map[uint64][]byte{}
	silent := map[handoff.Peer]bool{}

	for _, t := range stuck {
		if records[t.Turn] = r.records[t.Turn]; records[t.Turn] != nil || !t.Writes || silent[t.Mirror] {
			continue
		}

		record, err := r.recall(t.Mirror.Node, t.Process, t.Ver)
		if err == nil {
			records[t.Turn] = record
		}

		silent[t.Mirror] = errors.Is(err, context.DeadlineExceeded)
	}

	r.records = records

	return stuck
}

// patienceOf returns for how long a drain with the deadline of ctx waits for handlers and hooks.
func patienceOf(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()

	return time.Until(deadline) - min(time.Until(deadline)/3, maxRescueReserve)
}

// run abandons stuck turns until ctx, whose deadline is that of the drain, is done.
func (r *rescuer) run(ctx context.Context) {
	patience := patienceOf(ctx)

	for began := time.Now(); clock.Pause(ctx, rescueInterval); {
		for _, t := range r.fetch() {
			// A turn that began late is merely slow, and gets half the time.
			overdue := time.Since(began) >= patience && t.For >= patience/2
			if t.Blocks && (overdue || r.lossless(&t) && t.For >= rescueAfter) {
				r.abandon(&t)
			}
		}
	}

	for _, t := range r.driver.Stuck(rescueInterval) { // a checkpoint may follow
		if r.records[t.Turn] != nil || t.Ver > 0 && !t.Writes {
			r.abandon(&t)
		}
	}
}

func (r *rescuer) lossless(t *handoff.StuckTurn) bool { return !t.Writes || r.records[t.Turn] != nil }

func (r *rescuer) abandon(t *handoff.StuckTurn) {
	if r.driver.Abandon(t, handoff.Sealed{Ver: t.Ver, Bytes: r.records[t.Turn]}) {
		r.losses.Add(t.Process, "its handler did not return and it has no mirror")

		return
	}

	r.log.Warn("abandoned a stuck handler; the process continues from its last acknowledged state", "process", t.Process.String(), "running", t.For)
}

// recordLosses adds the losses to the cluster's ledger. It is idempotent.
func recordLosses(ctx context.Context, c *cluster.Cluster, log *slog.Logger, lost []segue.Address) {
	names := map[segue.ShardID][]string{}

	for _, process := range lost {
		shard := segue.ShardOf(process, c.Shards())
		names[shard] = append(names[shard], process.String())
	}

	for shard, list := range names {
		loss := handoff.Loss{Shard: handoff.ShardEpoch{Shard: shard}, From: handoff.Peer{Node: c.ID(), Inc: c.Inc()}, Names: list}
		if err := recordLoss(ctx, c, &loss); err != nil {
			log.ErrorContext(ctx, "failed to record lost processes", "err", err)

			return
		}
	}
}

// recordLoss reports a loss in a shard whose epoch may change meanwhile.
func recordLoss(ctx context.Context, c *cluster.Cluster, loss *handoff.Loss) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reportTimeout)
	defer cancel()

	for {
		c.Table(func(t *ownership.Table) { loss.Shard.Epoch = t.Shards[loss.Shard.Shard].Epoch })

		result, err := c.Propose(ctx, control.LossReport(loss))
		if err == nil {
			err = c.Until(ctx, func(t *ownership.Table) bool { return t.Index >= result.Index })
		}

		if err != nil || result.Err() == nil {
			return err
		}
	}
}
