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

// minKill is the fewest nodes of a release of which two can be killed.
const minKill = 3

// The first node is killed when a random share of the shards has moved, between
// these: by then each of the new nodes has some, and others are on their way.
const (
	earliestKill = 0.2
	latestKill   = 0.9
)

// killPhases are a rollout in which nodes of the new release are killed: one when
// some of the shards have moved, another when all have. The old nodes are mirrors
// until the undo.
func killPhases(to string) []phase {
	share := earliestKill + (latestKill-earliestKill)*rand.Float64()

	r := admin.StartRequest{
		To: to, Actor: actor, Reason: reason, RequestID: segue.NewNodeID().String(), BakeMS: time.Hour.Milliseconds(),
	}
	first := phase{
		name:  "rollout with a kill",
		start: func(ctx context.Context, c *admin.Client) (admin.Rollout, error) { return c.StartRollout(ctx, r) },
		kill:  func(ro *admin.Rollout) bool { return float64(ro.Share.At) >= share*float64(ro.Share.Total) },
	}
	second := phase{
		name:  "bake with a kill",
		start: func(ctx context.Context, c *admin.Client) (admin.Rollout, error) { return c.Rollout(ctx, 0) },
		kill:  func(*admin.Rollout) bool { return true },
	}

	return []phase{first, second}
}

// kill ends a node of the new release as a crash would, if it is time. Clients
// use the others from then on; what was under way to it, they send again.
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

// over reports whether a rollout has come to the end of its phase: that of the
// rollout, or, if nodes are killed, a bake in which others have what those had.
func (d *demonstration) over(ph *phase, ro *admin.Rollout) bool {
	return ro.Phase.Ended() || ph.killed && ro.Phase == admin.Baking && ro.Share.At == ro.Share.Total &&
		ro.Ledger.Restarts >= uint64(d.cfg.Nodes-len(d.next))
}
