package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// The moments at which all nodes are killed, in [PowerLoss].During.
const (
	DuringRollout  = "rollout"
	DuringBake     = "bake"
	DuringUndo     = "undo"
	DuringService  = "service"  // no rollout is active
	DuringRecovery = "recovery" // the nodes are recovering from the previous kill
)

const (
	// The timeout of a request with its retries. A process remembers a request ID for ten minutes, so a later
	// retry could run twice.
	outageTimeout    = 100 * time.Second
	longestDelay     = 2 * time.Second       // longest wait before a kill while no shards move
	killPollInterval = 10 * time.Millisecond // interval between polls of a rollout
)

// outageShards is the number of shards in the power-loss scenario. It is low to keep the many rollouts short.
const outageShards = "64"

// A PowerLoss is one kill of all nodes.
type PowerLoss struct {
	During  string  `json:"during"`
	Nodes   int     `json:"nodes"`
	Seconds float64 `json:"seconds"` // time until all nodes were ready again; 0 if the next kill came first
}

// outages runs the power-loss scenario of a demonstration.
type outages struct {
	*demonstration

	admin *admin.Client
}

// powerLosses rolls out, bakes and undoes again and again, and kills all nodes in each of these phases.
func (d *demonstration) powerLosses(ctx context.Context) error {
	if err := d.complete(ctx); err != nil {
		return err
	}

	o := outages{d, d.old[0].Admin}
	defer o.admin.Close()

	for o.left() > 0 && !o.cfg.AfterRollout {
		if err := o.cycle(ctx); err != nil {
			return err
		}
	}

	return o.leaveOldRelease(ctx)
}

// left returns the number of remaining kills. It excludes the final kill, which follows the stop of the old nodes.
func (o *outages) left() int { return o.cfg.PowerLosses - 1 - len(o.report.PowerLosses) }

func (o *outages) cycle(ctx context.Context) error {
	ro, err := o.rollOut(ctx, time.Hour)
	if err == nil {
		ro, err = o.killWhileMoving(ctx, ro, DuringRollout)
	}

	if err == nil && ro.Phase == admin.Baking {
		err = o.killSoon(ctx, DuringBake)
	}

	if err == nil {
		ro, err = o.await(ctx, ro, func(*admin.Rollout) bool { return false })
	}

	if err == nil && ro.Phase != admin.RolledBack { // a crash may already have caused a rollback
		undo := admin.UndoRequest{Actor: actor, Reason: reason, RequestID: segue.NewNodeID().String()}
		ro, err = retryTransient(ctx, func(ctx context.Context) (admin.Rollout, error) { return o.admin.UndoRollout(ctx, undo) })
		if err == nil {
			_, err = o.killWhileMoving(ctx, ro, DuringUndo)
		}
	}

	if err != nil {
		return err
	}

	return o.killSoon(ctx, DuringService)
}

func (o *outages) rollOut(ctx context.Context, bake time.Duration) (admin.Rollout, error) {
	o.step("rollout")

	r := admin.StartRequest{To: o.cfg.To, Actor: actor, Reason: reason, RequestID: segue.NewNodeID().String(), BakeMS: bake.Milliseconds()}

	return retryTransient(ctx, func(ctx context.Context) (admin.Rollout, error) { return takeOver(ctx, o.admin, r) })
}

// killWhileMoving kills all nodes when a random share of the shards has moved, and waits until the rollout bakes
// or ends.
func (o *outages) killWhileMoving(ctx context.Context, ro admin.Rollout, during string) (admin.Rollout, error) {
	share := latestKill * rand.Float64()

	ro, err := o.await(ctx, ro, func(ro *admin.Rollout) bool {
		return ro.Share.Moving > 0 && float64(ro.Share.At+ro.Share.Moving/2) >= share*float64(ro.Share.Total)
	})
	if err == nil && !resting(&ro) && o.left() > 0 {
		err = o.cutPower(ctx, during)
	}

	if err != nil {
		return ro, err
	}

	return o.await(ctx, ro, func(*admin.Rollout) bool { return false })
}

func resting(ro *admin.Rollout) bool { return ro.Phase.Ended() || ro.Phase == admin.Baking }

func (o *outages) killSoon(ctx context.Context, during string) error {
	if o.left() == 0 {
		return nil
	}

	if !clock.Pause(ctx, rand.N(longestDelay)) {
		return context.Cause(ctx)
	}

	return o.cutPower(ctx, during)
}

// await polls a rollout until it bakes, ends or satisfies reached.
func (o *outages) await(ctx context.Context, ro admin.Rollout, reached func(*admin.Rollout) bool) (admin.Rollout, error) {
	for moved := time.Now(); clock.Pause(ctx, killPollInterval); {
		now, err := retryTransient(ctx, func(ctx context.Context) (admin.Rollout, error) { return o.admin.Rollout(ctx, ro.Revision) })
		if err != nil {
			return ro, err
		}

		if now.Phase != ro.Phase || now.Share != ro.Share {
			moved = time.Now()
		}

		ro = now

		switch {
		case ro.Phase == admin.Failed, ro.Ledger.Lost+ro.Ledger.Quarantined > 0, time.Since(moved) > stallsAfter:
			return ro, fmt.Errorf("%w; %d of %d shards moved, %d processes lost, %d quarantined",
				&PhaseError{Name: "power loss", Rollout: ro},
				ro.Share.At, ro.Share.Total, ro.Ledger.Lost, ro.Ledger.Quarantined)
		case resting(&ro), reached(&ro):
			return ro, nil
		}
	}

	return ro, context.Cause(ctx)
}

// cutPower kills all nodes and starts them again. Sometimes it kills them once more while they recover.
func (o *outages) cutPower(ctx context.Context, during string) error {
	all := slices.Concat(o.old, o.next)

	began, err := o.killAll(all, during)
	if err == nil {
		err = o.nodes.run(shuffled(all))
	}

	if err != nil {
		return err
	}

	if len(o.report.PowerLosses)%6 == 4 && o.left() > 0 {
		return o.killSoon(ctx, DuringRecovery)
	}

	for _, group := range [...][]*process{o.old, o.next} {
		if len(group) > 0 {
			err = errors.Join(err, o.nodes.ready(ctx, group))
		}
	}

	return o.recovered(began, err)
}

func (o *outages) killAll(all []*process, during string) (time.Time, error) {
	o.step("power loss %d of %d, during %s", len(o.report.PowerLosses)+1, o.cfg.PowerLosses, during)
	o.report.PowerLosses = append(o.report.PowerLosses, PowerLoss{During: during, Nodes: len(all)})

	return time.Now(), fleet.Kill(shuffled(all)...)
}

func (o *outages) recovered(began time.Time, err error) error {
	last := &o.report.PowerLosses[len(o.report.PowerLosses)-1]
	if err != nil {
		return fmt.Errorf("after a power loss during %s: %w", last.During, err)
	}

	last.Seconds = time.Since(began).Seconds()
	o.note("killed all %d nodes during %s; they serve again after %.1f s", last.Nodes, last.During, last.Seconds)

	return nil
}

// leaveOldRelease completes a rollout, stops the old nodes and kills the remaining ones.
func (o *outages) leaveOldRelease(ctx context.Context) error {
	ro, err := o.rollOut(ctx, 0)
	if err == nil {
		ro, err = o.await(ctx, ro, func(*admin.Rollout) bool { return false })
	}

	if err == nil && ro.Phase != admin.Completed {
		err = &PhaseError{Name: "last rollout", Rollout: ro}
	}

	if err != nil {
		return err
	}

	o.calls.use(o.next...)
	o.step("stop the nodes of release %s", From)

	if err := o.nodes.stop(ctx, o.old); err != nil {
		return err
	}

	o.old, o.nodes.seeds = nil, o.next

	for o.left() > 0 {
		if err := o.killSoon(ctx, DuringService); err != nil {
			return err
		}
	}

	if !o.cfg.SharedStore {
		return o.cutPower(ctx, DuringService)
	}

	began, err := o.killAll(o.next, DuringService)
	if err != nil {
		return err
	}

	o.nodes.seeds = nil // new nodes with empty directories form a new cluster
	o.next, err = o.start(ctx, o.cfg.To, nil)
	if err == nil {
		o.calls.use(o.next...)
	}

	return o.recovered(began, err)
}

func shuffled(group []*process) []*process {
	group = slices.Clone(group)
	rand.Shuffle(len(group), func(i, j int) { group[i], group[j] = group[j], group[i] })

	return group
}
