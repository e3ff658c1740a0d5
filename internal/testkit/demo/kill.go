package demo

import (
	"context"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// minKill is the number of nodes that a release needs to survive two kills.
const minKill = 3

// The first node is killed when a random fraction of the shards, within these bounds, has moved. In that range
// every new node already owns shards, and other shards have yet to move.
const (
	earliestKill = 0.2
	latestKill   = 0.9
)

// killPhases returns the two phases of a rollout with kills. One new node is killed when some shards have moved,
// and another when all have. The old nodes remain mirrors until the undo.
func killPhases(to string) []phase {
	share := earliestKill + (latestKill-earliestKill)*rand.Float64()

	r := admin.StartRequest{
		To: to, Actor: actor, Reason: reason, RequestID: segue.NewNodeID().String(), BakeMS: time.Hour.Milliseconds(),
	}
	first := phase{
		name:  "rollout with a kill",
		start: func(ctx context.Context, c *admin.Client) (admin.Rollout, error) { return takeOver(ctx, c, r) },
		kill:  func(ro *admin.Rollout) bool { return float64(ro.Share.At) >= share*float64(ro.Share.Total) },
	}
	second := phase{
		name:  "bake with a kill",
		start: func(ctx context.Context, c *admin.Client) (admin.Rollout, error) { return c.Rollout(ctx, 0) },
		kill:  func(*admin.Rollout) bool { return true },
	}

	return []phase{first, second}
}

// kill sends SIGKILL to a node of the new release once the phase's condition holds. Clients switch to the other
// nodes and retry their interrupted requests.
func (d *demonstration) kill(ph *phase, ro *admin.Rollout) error {
	if ph.kill == nil || ph.killed || !ph.kill(ro) {
		return nil
	}

	victim := d.next[0]
	if err := victim.Signal(syscall.SIGKILL); err != nil {
		return err
	}

	ph.killed = true
	d.next = d.next[1:]
	d.report.Nodes.Killed++
	d.calls.use(slices.Concat(d.next, d.old)...)
	d.note("killed node %s when %d of %d shards were on release %s", victim.Name, ro.Share.At, ro.Share.Total, ro.To)

	return nil
}

// over reports whether a phase is complete: the rollout has ended or, after a kill, it is baking and the remaining
// new nodes own all shards.
func (d *demonstration) over(ph *phase, ro *admin.Rollout) bool {
	return ro.Phase.Ended() || (ph.killed && ro.Phase == admin.Baking && ro.Share.At == ro.Share.Total &&
		ro.Ledger.Restarts >= uint64(d.cfg.Nodes-len(d.next)))
}
