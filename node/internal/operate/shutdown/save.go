package shutdown

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// freeze stops this node from serving, and asks the leader to assign it no further shards.
func (dr *Drainer) freeze(ctx context.Context) {
	dr.Lifecycle.Frozen.Store(true)
	dr.Cluster.Withdraw(ctx)
}

// holdings counts the processes in the memory of a stopping node.
type holdings struct {
	sole     int // owned, and on no other node
	assigned int // sole, and in shards that the table still gives to this node
	mirrored int // owned, and also on a mirror
	copies   int // mirrored for other nodes
}

// count returns the node's holdings. After [Drainer.freeze], it omits the shards that mirrors have taken over.
func (dr *Drainer) count(d *handoff.Driver) (h holdings) {
	for _, s := range dr.Restorer.Dir.Pending() {
		if s.Stated().Mirror {
			h.copies += len(s.Processes)
		} else {
			h.sole += len(s.Processes)
		}
	}

	if d == nil {
		return h
	}

	var followed []segue.ShardID

	owned := d.Report()

	dr.Cluster.Table(func(t *ownership.Table) {
		for id, s := range t.All() {
			switch {
			case s.Mirror.Node == dr.Cluster.ID():
				followed = append(followed, id)
			case s.Mirror.Session == 0:
				h.sole += int(owned[id])
				if s.Owner == dr.Cluster.ID() {
					h.assigned += int(owned[id])
				}
			default:
				h.mirrored += int(owned[id])
			}
		}
	})

	for _, id := range followed {
		d.Inspect(id, func(r *handoff.Replica) { h.copies += r.Count() })
	}

	return h
}

// unsaved returns the error of a node that exits without its checkpoint.
func (h holdings) unsaved(waited time.Duration, cause error) error {
	what := phrase.Plural(h.sole+h.mirrored, "process", "processes")
	if h.mirrored+h.copies > 0 {
		what += fmt.Sprintf(" of this node (%d of them have a mirror, which may have saved them) and its mirror copies of %d others",
			h.mirrored, h.copies)
	}

	return fmt.Errorf("failed to write the checkpoint for %v, and gave up %s: %w", waited.Round(time.Second), what, cause)
}
