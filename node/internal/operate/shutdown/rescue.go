package shutdown

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
)

const (
	rescueInterval = 100 * time.Millisecond // between two searches for stuck turns
	// The minimum wait for a turn that can be abandoned without loss.
	rescueAfter = 5 * time.Second
	// A drain reserves the last third of its time, but at most this long, for moving state without waiting for
	// turns.
	maxRescueReserve = 10 * time.Second
)

// A rescuer keeps stuck handlers from holding their shards on a stopping node.
type rescuer struct {
	*recall.Rescuer

	driver *handoff.Driver
	log    *slog.Logger

	records map[uint64][]byte // the state before each stuck turn, by turn
}

// fetch returns the stuck turns and copies their states from the mirrors, which may stop
// before the turns are abandoned.
func (r *rescuer) fetch() []handoff.StuckTurn {
	stuck := r.driver.Stuck(rescueInterval)
	r.records = r.Records(stuck, r.records)

	return stuck
}

// handlerWaitOf returns for how long a drain with the deadline of ctx waits for handlers and hooks.
func handlerWaitOf(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()

	return time.Until(deadline) - min(time.Until(deadline)/3, maxRescueReserve)
}

// run abandons stuck turns until ctx, whose deadline is that of the drain, is done.
func (r *rescuer) run(ctx context.Context) {
	handlerWait := handlerWaitOf(ctx)

	for began := time.Now(); clock.Pause(ctx, rescueInterval); {
		for _, t := range r.fetch() {
			if t.Blocks && r.overdue(&t, time.Since(began) >= handlerWait, handlerWait) {
				r.abandon(&t)
			}
		}
	}

	// A checkpoint may follow, and would record a process with a running turn as lost. Abandon the turns whose
	// previous state is available.
	for _, t := range r.driver.Stuck(rescueInterval) {
		if r.records[t.Turn] != nil || (t.Ver > 0 && !t.Writes) {
			r.abandon(&t)
		}
	}
}

// overdue reports whether to abandon a turn. An abandoned turn may run again elsewhere and repeat its outside
// effects, so it is awaited until late is set, when the drain has used up handlerWait. Only a query whose caller's
// deadline has passed is abandoned earlier, and a recoverable turn that would cost its shard the mirror: another
// process of the shard may hang later, and need its copy.
func (r *rescuer) overdue(t *handoff.StuckTurn, late bool, handlerWait time.Duration) bool {
	recoverable := !t.Writes || r.records[t.Turn] != nil

	least := handlerWait / 2 // a turn that has run for less may be slow rather than stuck
	if recoverable {
		least = min(least, rescueAfter)
	}

	return ((late || t.Unwanted) && t.For >= least) || (recoverable && r.EndangersMirror(t))
}

func (r *rescuer) abandon(t *handoff.StuckTurn) {
	if r.Abandon(t, r.records[t.Turn]) {
		r.log.Error("a process cannot be handed over and is lost", "process", t.Process.String(),
			"because", "its handler did not return and it has no mirror")
	}
}

// announceOverdue tells the owners of the shards that this node mirrors when the drain, whose deadline is that of
// ctx, has no more time to wait for handlers.
func announceOverdue(ctx context.Context, c *cluster.Cluster) {
	for wait := handlerWaitOf(ctx); clock.Pause(ctx, wait); wait = rescueInterval {
		mirrors := false

		c.Table(func(t *ownership.Table) {
			mirrors = slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return s.Mirror.Node == c.ID() })
		})

		if mirrors && notes.Overdue.Of(c.Inc()).Set(ctx, c, true) == nil {
			return
		}
	}
}
