//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// withTakeover ends two fifths of the seeds that have the defaults with [world.takeOver].
func withTakeover(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<44+2))
	if !p.Defaults || !chance(r, 40) || slices.ContainsFunc(p.steps, step.final) {
		return p
	}

	s := step{name: "takeover of an automatic rollout", run: (*world).takeOver}
	if chance(r, 70) {
		s.fault = drawFault(r, faults())
	}

	p.steps = append(p.steps, s)

	return p
}

// takeOver deploys as a script does that starts its own rollout, although the new nodes start one too. Its request comes before
// theirs, in their first stage, or at any moment of a rollout with short stages.
func (w *world) takeOver() {
	old, to := w.machines, w.nextAutomatic()
	to.unhurried = chance(w.rand, 70)
	added := w.provision(w.Nodes, to)

	if to.unhurried && chance(w.rand, 30) {
		w.sleep(upTo(w.rand, 3*time.Second))
	} else {
		w.awaitRolloutTo(to)
		w.sleep(upTo(w.rand, pick(w.rand, 200*time.Millisecond, 6*time.Second)))
	}

	w.mayStrike(2)

	won := true

	if revision := w.startRollout(to, chance(w.rand, 60)); revision != needless {
		w.auditTakeover(revision, to)
		won = w.conclude(revision, to, pick(w.rand, finish, finish, finish, undo, abort))
	}

	w.mayStrike(1)

	if !won {
		w.retire(added...) // together, because none of them is ready

		return
	}

	w.awaitApproval(to, added, w.step.disturbed)
	w.release = to
	w.retireAll(old)
}

// auditTakeover requires that the operator has got a rollout of their own, unless short stages or a fault
// have given the automatic one time to move every shard.
func (w *world) auditTakeover(revision segue.Revision, to release) {
	ro := w.command(fmt.Sprint("show rollout ", revision), func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		return c.Rollout(ctx, revision)
	})

	w.notef("the request has returned rollout %d; it is automatic: %t", revision, ro.Automatic)

	if ro.Automatic && to.unhurried && !w.step.disturbed {
		w.violatef("takeover", "the request was answered with the automatic rollout %d, which is %s", revision, ro.Phase)
	}
}
