//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// nextRelease may change the schema, and may move to the next larger kind of store.
func (w *world) nextRelease() release {
	w.releases++
	next := release{serial: w.releases, version: w.release.version + w.rand.IntN(2), storage: w.release.storage}

	switch {
	case next.storage == noStore && chance(w.rand, 60):
		next.storage = pick(w.rand, embedded, shared)
	case next.storage == embedded && chance(w.rand, 25):
		next.storage = shared
	}

	if w.Defaults && (w.plan.seed+uint64(next.serial))%2 == 0 {
		next.reuses = w.release.given()
	}

	return next
}

// An ending is what the operator does with a rollout.
type ending int

const (
	finish ending = iota
	undo
	abort
)

func (w *world) rollout(to release, end ending) {
	if w.comparesAnswers() && chance(w.rand, 40) {
		w.wrongRelease()
	}

	old := w.machines
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)
	w.adopt(w.roll(to, end), to, old, added)
}

// adopt retires the nodes of the release that has no shards.
func (w *world) adopt(won bool, to release, old, added []*machine) {
	if won {
		w.release = to
		w.retireAll(old)
	} else {
		w.retireAll(added)
	}
}

// needless is the revision of a rollout that was refused because failovers had already given all
// shards to its release.
const needless segue.Revision = 0

func (w *world) unlessNeedless(ro admin.Rollout, err error) (admin.Rollout, error) {
	if w.step.disturbed && errors.Is(err, segue.ErrRefused) && strings.Contains(err.Error(), "already owns every shard") {
		return admin.Rollout{}, nil
	}

	return ro, err
}

func (w *world) startRollout(to release, bake bool) segue.Revision {
	request := admin.StartRequest{To: to.String(), Stages: []int{50, 100}, NoPacing: chance(w.rand, 50), MaxQuarantined: new(100)}
	request.RequestID = fmt.Sprint("rollout-", time.Now().UnixNano())

	request.Gates = w.gates()
	if request.Gates != nil {
		request.StageMS = 1
	}

	w.mayAddCanary(&request)

	if to.major {
		request.AcceptRestart = []string{"match"}
	}

	w.step.baking = bake
	if bake {
		request.BakeMS = time.Hour.Milliseconds()
	}

	return w.command(fmt.Sprintf("roll out %v with a bake of %d ms", to, request.BakeMS),
		func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return w.unlessNeedless(c.StartRollout(ctx, request))
		}).Revision
}

// startUndo returns the revision to wait for. A rollout that was rolled back needs no undo.
func (w *world) startUndo(revision segue.Revision) segue.Revision {
	return w.command("undo", func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		before, err := c.Rollout(ctx, revision)
		if err != nil || before.Phase == admin.RolledBack {
			return before, err
		}

		ro, err := c.UndoRollout(ctx, admin.UndoRequest{RequestID: fmt.Sprint("undo-", revision)})
		if !before.Phase.Ended() {
			return ro, err
		}

		if w.step.disturbed && needsConsent(err) { // the loss of the old nodes has finalized a major version
			return before, nil
		}

		return w.unlessNeedless(ro, err)
	}).Revision
}

// roll takes a rollout to its end, and reports whether the release has the shards afterwards.
func (w *world) roll(to release, end ending) bool {
	bake := chance(w.rand, 60) || (to.major && end != finish) // a major version cannot be undone once it is finalized
	if bake && end == finish && !to.major && to.serial%2 == 1 {
		return w.rollIntoExtendedTrial(to)
	}

	revision := w.startRollout(to, bake)
	if revision == needless {
		return true
	}

	return w.conclude(revision, to, end)
}

// conclude is [world.roll] for a rollout that has begun.
func (w *world) conclude(revision segue.Revision, to release, end ending) bool {
	w.mayStrike(4)

	if end == abort {
		w.sleep(upTo(w.rand, 300*time.Millisecond))
		w.steer("abort", revision, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return c.AbortRollout(ctx, revision, admin.AbortRequest{})
		})
	}

	if ro := w.awaitPhase(revision, admin.Baking); ro.Phase == admin.RolledBack {
		if end != abort && !w.step.disturbed {
			w.fatalf("rolled back", "without a fault: %s", ro.Message)
		}

		return false
	}

	w.mayStrike(3)
	w.sleep(upTo(w.rand, 2*time.Second))
	w.mayStrike(2)

	if end == finish {
		w.step.baking = false
		w.steer("finalize", revision, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return c.FinalizeRollout(ctx, revision)
		})
	} else {
		revision = w.startUndo(revision)
	}

	return w.outcome(revision, to)
}

// outcome waits for the end of a rollout or undo, and reports whether the release has the shards.
func (w *world) outcome(revision segue.Revision, r release) bool {
	if revision == needless {
		w.awaitUnparked()

		return false
	}

	ro := w.awaitPhase(revision, admin.Completed)

	return (ro.To == r.String()) == (ro.Phase == admin.Completed)
}

// awaitUnparked waits until parked processes have returned to a release that reads them. A failover to an older
// release converts nothing, so the status asks the operator for a node of the newer one.
func (w *world) awaitUnparked() {
	w.sleep(2 * time.Second) // the status learns of them from the next report of their node
	w.await("parked processes to return", func() error {
		return w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error {
			return unless(!strings.Contains(fmt.Sprint(s.Reasons), " parked "), "%q", s.Reasons)
		})
	})
}

// command repeats a request until it succeeds.
func (w *world) command(what string, request func(context.Context, *admin.Client) (admin.Rollout, error)) (ro admin.Rollout) {
	w.notef("%s", what)
	w.await("the request to "+what, func() error {
		return w.ask(func(ctx context.Context, c *admin.Client, _ admin.Status) (err error) {
			err = w.reviewLosses(ctx, c)
			if err == nil {
				ro, err = request(ctx, c)
			}

			return err
		})
	})

	return ro
}

// steer is a command that is needless once the rollout has ended.
func (w *world) steer(what string, revision segue.Revision, request func(context.Context, *admin.Client) (admin.Rollout, error)) {
	w.command(what, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		if ro, err := c.Rollout(ctx, revision); err != nil || ro.Phase.Ended() {
			return ro, err
		}

		return request(ctx, c)
	})
}

// awaitPhase waits until a rollout is in the phase, has completed or has been rolled back.
func (w *world) awaitPhase(revision segue.Revision, phase admin.Phase) (ro admin.Rollout) {
	w.await("the rollout", func() error {
		return w.ask(func(ctx context.Context, c *admin.Client, _ admin.Status) (err error) {
			ro, err = c.Rollout(ctx, revision)
			if err != nil {
				return err
			}

			return unless(slices.Contains([]admin.Phase{phase, admin.Completed, admin.RolledBack}, ro.Phase), "it is %s: %s", ro.Phase, ro.Message)
		})
	})
	w.notef("rollout %d to %s is %s: %s", ro.Revision, ro.To, ro.Phase, ro.Message)

	return ro
}

// retireAll retires machines together or one at a time.
func (w *world) retireAll(group []*machine) {
	w.mayStrike(1)

	if chance(w.rand, 50) {
		w.retire(group...)

		return
	}

	for _, m := range group {
		w.retire(m)
	}
}

// crashInRollback kills a durable node while it hands its shards back to nodes without durability.
func (w *world) crashInRollback() {
	w.releases++
	old, to := w.machines, release{serial: w.releases, version: w.release.version, storage: pick(w.rand, embedded, shared)}
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)

	revision := w.startRollout(to, false)
	w.awaitPhase(revision, admin.Completed)
	w.sleep(time.Second)

	// A slow link keeps the handoff open.
	source := pick(w.rand, added...)
	w.slow.Store(new(netip.MustParseAddrPort(source.run.Addr()).Addr()))
	revision = w.startUndo(revision)
	w.sleep(upTo(w.rand, 8*slowLatency))
	w.step.disturbed = true
	w.crash(downtime(w.rand), source)
	w.slow.Store(nil)
	w.adopt(w.outcome(revision, to), to, old, added)
}

// failingConversion starts a release that cannot convert some accounts, and then rejects it.
func (w *world) failingConversion() {
	w.releases++
	to := release{serial: w.releases, version: w.release.version + 1, storage: w.release.storage, faulty: true}
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)
	w.sleep(upTo(w.rand, 4*time.Second)) // they may become mirrors

	for _, address := range w.clients.accounts[1:3] {
		w.call(address, markFor{to.serial}, nil)
	}

	if chance(w.rand, 40) {
		w.sleep(time.Second)
		w.mayStrike(1)
		w.awaitHealed()
	} else if w.roll(to, undo) {
		w.roll(w.release, finish) // the undo was rolled back
	}

	w.retireAll(added)
}

// replace deploys a release by readiness and SIGTERM alone.
func (w *world) replace() {
	old, to := w.machines, w.nextRelease()
	added := w.provision(w.Nodes, to)
	w.mayStrike(3)
	w.awaitReady(added...)
	w.release = to
	w.retireAll(old)
}
