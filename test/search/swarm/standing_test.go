//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

// A mishap befalls the serving nodes beside those of a rejected release. It returns the rejected nodes that are left.
type mishap struct {
	name    string
	applies func(setup) bool // nil: always
	run     func(w *world, serving, rejected []*machine) []*machine
}

func mishaps() []mishap {
	keepsState := func(s setup) bool { return s.durable() || s.Checkpoint }
	disposable := func(s setup) bool { return s.SuccessorWait > 0 || !keepsState(s) || s.release.storage == shared }

	return []mishap{
		{"a stop of the serving nodes", nil, (*world).stopBesideRejected},
		{"a deletion of the serving nodes", disposable, (*world).deleteBesideRejected},
		{"a crash of the serving nodes", nil, (*world).crashBesideRejected},
		{"a reboot", keepsState, (*world).rebootBesideRejected},
		{"a fix", nil, (*world).fixBesideRejected},
		{"a fix after a deletion", disposable, (*world).fixAfterDeletion},
		{"an override", disposable, (*world).overrideRejected},
	}
}

// withStanding ends two fifths of the seeds with automatic rollouts, which keeps the steps of known seeds.
func withStanding(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<57))
	if p.steps[len(p.steps)-1].final() || !chance(r, 40) {
		return p
	}

	first := step{name: "automatic deploy", run: (*world).deployAutomatically}
	if chance(r, 50) {
		first.fault = drawFault(r, faults())
	}

	p.steps = append(p.steps, first)

	for range 1 + r.IntN(2) {
		m := pick(r, mishaps()...)
		p.steps = append(p.steps, step{
			name: m.name + " beside a rejected release", applies: m.applies, run: func(w *world) { w.besideRejected(m) },
		})
	}

	return p
}

// automate gives a node automatic rollouts, and watches its readiness.
func (w *world) automate(r *run, cfg *node.Config) {
	if !r.release.automatic {
		return
	}

	cfg.AutoRollout = true

	if !r.release.unhurried {
		cfg.Rollout = node.RolloutPolicy{Stages: []int{50, 100}, StageTime: 2 * time.Second, Bake: time.Second}
	}

	if !w.Defaults {
		cfg.Rollout.Gates = []string{admin.GateAnswers}
	}

	if r.release.serial == 0 { // the first release is never barred, and starts before the clients
		return
	}

	w.clients.run(func(ctx context.Context) {
		for clock.Pause(ctx, 500*time.Millisecond) && !r.exited.Load() {
			if n := r.launched.Load(); n != nil && w.isBarred(r.release) && n.Ready(ctx) == nil && w.isBarred(r.release) && !r.exited.Load() {
				w.violatef("right", "%s is ready, although release %v is not approved", r.name, r.release)
			}
		}
	})
}

func (w *world) isBarred(r release) bool {
	_, barred := w.barred.Load(r.serial)

	return barred
}

// requireRight reports code of the service that runs on a release which the operator knows to be unapproved.
func (w *world) requireRight(r *run, what string) {
	if w.isBarred(r.release) && !r.killed.Load() {
		w.violatef("right", "%s ran %s, although release %v is not approved", r.name, what, r.release)
	}
}

// auditStanding requires that approved releases own all shards.
func (w *world) auditStanding() {
	w.await("an approved release to serve everything", func() error {
		return w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error {
			unapproved := func(r admin.Release) bool { return r.Shards > 0 && r.Standing != admin.Approved }

			return unless(!slices.ContainsFunc(s.Releases, unapproved), "the releases are %+v", s.Releases)
		})
	})
}

func (w *world) nextAutomatic() release {
	w.releases++

	return release{serial: w.releases, version: w.release.version + w.rand.IntN(2), storage: w.release.storage, automatic: true}
}

// deployAutomatically replaces the nodes as an orchestrator does.
func (w *world) deployAutomatically() {
	old, to := w.machines, w.nextAutomatic()
	added := w.provision(w.Nodes, to)
	powerLoss := w.step.fault != nil && strings.Contains(w.step.fault.name, "power loss")

	w.sleep(upTo(w.rand, 5*time.Second))
	w.mayStrike(1)
	w.awaitApproval(to, added, w.step.disturbed && !powerLoss)
	w.release = to
	w.retireAll(old)
}

// awaitApproval waits until the nodes of a sound release are ready. Only a fault of its own nodes excuses a rejection, after which
// the operator retries.
func (w *world) awaitApproval(r release, group []*machine, excused bool) {
	w.awaitHealed()

	for began := time.Now(); w.allReady(group) != nil; w.sleep(maxPoll) {
		err := w.ask(func(ctx context.Context, c *admin.Client, s admin.Status) error {
			i := slices.IndexFunc(s.Releases, func(o admin.Release) bool { return o.Release == r.String() && o.Standing == admin.Rejected })
			if i < 0 || !s.Rollout.Phase.Ended() {
				return w.reviewLosses(ctx, c)
			}

			if !excused {
				w.violatef("blame", "the sound release %v is rejected: %s", r, s.Releases[i].DecidedBy)
			}

			_, err := c.RetryRollout(ctx, s.Rollout.Revision)

			return err
		})

		if time.Since(began) > 4*patience {
			w.fatalf("stuck", "release %v does not get through: %v", r, errors.Join(err, w.allReady(group)))
		}
	}
}

// besideRejected has a release rejected, by the gate "answers" or by an abort in its first stage, before a mishap.
func (w *world) besideRejected(m mishap) {
	serving, bad := w.machines, w.nextAutomatic()
	aborted := chance(w.rand, 50) || m.name == "an override"

	if !aborted {
		w.postToAll([]string{fmt.Sprint("plain/witness", w.releases)}, savedEntry)
		bad.serial += firstWrongSerial
		w.barred.Store(bad.serial, true)
	}

	rejected := w.provision(w.Nodes, bad)
	revision := w.awaitRolloutTo(bad)

	if aborted {
		w.sleep(upTo(w.rand, time.Second))
		w.steer("abort", revision, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return c.AbortRollout(ctx, revision, admin.AbortRequest{})
		})
	}

	if ro := w.awaitPhase(revision, admin.RolledBack); ro.Phase != admin.RolledBack {
		w.fatalf("right", "release %v has passed its rollout", bad)
	}

	w.sleep(mirrorDelay)
	w.barred.Store(bad.serial, true)

	if left := m.run(w, serving, rejected); len(left) > 0 {
		w.awaitReady(without(w.machines, left...)...)
		w.auditStanding()
		w.retireAll(left)
	}
}

func (w *world) awaitRolloutTo(r release) (revision segue.Revision) {
	w.await(fmt.Sprint("a rollout to ", r), func() error {
		return w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error {
			if s.Rollout == nil || s.Rollout.To != r.String() {
				return errors.New("none has begun")
			}

			revision = s.Rollout.Revision

			return nil
		})
	})

	return revision
}

// requireOutage requires that the status admits that no approved node runs.
func (w *world) requireOutage() {
	w.sleep(upTo(w.rand, 6*time.Second))

	_ = w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error { // without a leader, there is no status to check
		if s.Health != admin.Unavailable {
			w.violatef("false health", "only a rejected release runs, but the cluster is %s: %q", s.Health, s.Reasons)
		}

		return nil
	})
}

func (w *world) stopBesideRejected(serving, rejected []*machine) []*machine {
	w.audience.shutOut.Store(true)
	defer w.audience.shutOut.Store(false)

	w.stop(serving...)
	w.requireOutage()
	w.start(serving...)

	return rejected
}

// remove stops nodes, and deletes their disks.
func (w *world) remove(group []*machine) {
	w.step.unserved = true
	w.audience.shutOut.Store(true)
	w.stop(group...)

	for _, m := range group {
		w.discard(m)
	}

	w.requireOutage()
	w.audience.shutOut.Store(false)
}

func (w *world) deleteBesideRejected(serving, rejected []*machine) []*machine {
	w.remove(serving)
	w.provision(w.Nodes, w.release)

	return rejected
}

func (w *world) crashBesideRejected(serving, rejected []*machine) []*machine {
	w.step.disturbed = true
	w.crash(downtime(w.rand), serving...)
	w.awaitHealed()
	w.await("the review of losses", func() error {
		return w.ask(func(ctx context.Context, c *admin.Client, _ admin.Status) error { return w.reviewLosses(ctx, c) })
	})

	return rejected
}

func (w *world) rebootBesideRejected(serving, rejected []*machine) []*machine {
	w.audience.shutOut.Store(true)
	defer w.audience.shutOut.Store(false)

	for _, m := range serving {
		m.enabled, m.run.stopping = false, true
		m.run.Terminate()
	}

	w.sleep(upTo(w.rand, 3*time.Second))
	w.stop(w.machines...)
	w.start(rejected...)
	w.sleep(upTo(w.rand, 5*time.Second))
	w.start(serving...)

	return rejected
}

// fixBesideRejected deploys on top of the failed deploy, during which the orchestrator stops the rejected nodes.
func (w *world) fixBesideRejected(serving, rejected []*machine) []*machine {
	fix := w.nextAutomatic()
	w.awaitApproval(fix, w.provision(w.Nodes, fix), false)
	w.release = fix

	return slices.Concat(serving, rejected)
}

// fixAfterDeletion deploys a fix while the rejected release has the only copy of the state.
func (w *world) fixAfterDeletion(serving, rejected []*machine) []*machine {
	w.remove(serving)

	return w.fixBesideRejected(nil, rejected)
}

// overrideRejected lets the holder serve with the command that the status gives, and restarts one of its nodes.
func (w *world) overrideRejected(serving, rejected []*machine) []*machine {
	w.remove(serving)
	w.release = rejected[0].release
	w.barred.Delete(w.release.serial)

	w.command("allow the release", func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.AllowRelease(ctx, w.release.String())

		return admin.Rollout{}, err
	})
	w.settle()

	if w.Nodes > 1 {
		w.restart()
	}

	return nil
}
