package shutdown

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Pauses after an attempt to write [notes.Ephemeral]. The long one limits the writes of a cluster whose notes evict each other.
const (
	declareRetry = 200 * time.Millisecond
	declareRenew = time.Minute
)

// hasLastingDisk reports whether the node has a data directory that outlives a stop.
func (dr *Drainer) hasLastingDisk() bool { return dr.DataDir != "" && !dr.Ephemeral }

// Declare keeps the note [notes.Ephemeral] in the table, if it applies to this node, until ctx is done.
func (dr *Drainer) Declare(ctx context.Context) {
	if !dr.Ephemeral || dr.DataDir == "" {
		return
	}

	var note notes.Note[notes.Marker]

	missing := func(t *ownership.Table) bool {
		inc := dr.Cluster.Inc()
		note = notes.Ephemeral.Of(inc).Read(t)

		return t.Live(dr.Cluster.ID(), inc) && !note.Found
	}

	for wait := time.Duration(0); clock.Pause(ctx, wait) && dr.Lifecycle.Wait(ctx) == nil && dr.Cluster.Until(ctx, missing) == nil; {
		wait = declareRenew

		if _, err := note.Update(ctx, dr.Cluster, notes.Marker{}); err != nil {
			dr.Log.DebugContext(ctx, "failed to declare the data directory as ephemeral", "err", err)

			wait = declareRetry
		}
	}
}
