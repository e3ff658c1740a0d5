//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A deployPhase is when the faults of a seed begin. They last into the later phases.
type deployPhase string

const (
	atRest        deployPhase = "at rest"
	inResize      deployPhase = "while nodes join and leave"
	inRehearsal   deployPhase = "in the rehearsal"
	inStages      deployPhase = "in the stages"
	inBake        deployPhase = "in the bake"
	inTrial       deployPhase = "in the extended trial"
	inStop        deployPhase = "in the stop of the old nodes"
	inRollback    deployPhase = "in a rollback"
	inReplacement deployPhase = "in a replacement"
)

const (
	deployPoll = 500 * time.Millisecond
	stopGrace  = node.DefaultDrainTimeout + 10*time.Second // from SIGTERM to SIGKILL
)

func (w *sickWorld) deploy() {
	switch w.drawn.phase {
	case atRest:
	case inResize:
		w.resize()
	case inReplacement:
		w.replaceBySignal()
	case inRehearsal, inStages, inBake, inTrial, inStop, inRollback:
		w.deployByRollout()
	}
}

// resize adds nodes, lets the cluster balance its shards, and removes some nodes again.
func (w *sickWorld) resize() {
	early := chance(w.rand, 50)
	w.old = append(w.old, w.provision(pick(w.rand, 1, 2, 2, 3), w.release)...)
	w.sleep(balanceAfter)

	if early {
		w.strikeAround(inResize)
	}

	w.sleep(2*time.Second + upTo(w.rand, 2*time.Second))

	if !early {
		w.strikeAround(inResize)
	}

	for range pick(w.rand, 0, 1, 1, 2) {
		spare := slices.DeleteFunc(slices.Clone(w.old), func(m *machine) bool { return !w.campus.spans(without(w.old, m)) })
		if len(spare) == 0 {
			return
		}

		leaving := []*machine{pick(w.rand, spare...)}
		w.old = without(w.old, leaving...)
		w.remove(&leaving)
	}
}

func (w *sickWorld) successor() release {
	return release{serial: 1, version: w.release.version + 1, storage: embedded}
}

// replaceBySignal replaces the machines without a rollout, by those of the same release or of the next.
func (w *sickWorld) replaceBySignal() {
	to := w.release
	w.manual = chance(w.rand, 60)
	if w.manual {
		to = w.successor()
	}

	w.fresh = w.provisionBeside(nil, w.Nodes, to)
	w.await("the new nodes to be ready", func() error { return w.allReady(w.fresh) })
	w.strikeAround(inReplacement)
	w.remove(&w.old)
}

// deployByRollout starts the next release, waits for the cluster's verdict, and removes the machines of the other one.
func (w *sickWorld) deployByRollout() {
	w.fresh = w.provision(w.Nodes, w.successor())

	switch w.drawn.phase {
	case inRehearsal:
		w.after(upTo(w.rand, 3*time.Second), w.strike)
	case inStages:
		w.awaitRollout(admin.Progressing, admin.Gating, admin.Baking)

		if chance(w.rand, 50) {
			w.strikeInMove()
		} else {
			w.after(upTo(w.rand, 3*time.Second), w.strike)
		}
	case inBake:
		w.awaitRollout(admin.Baking)
		w.after(upTo(w.rand, 2*time.Second), w.strike)
	case inRollback:
		w.rollBack()
	case atRest, inResize, inTrial, inStop, inReplacement:
	}

	won := w.awaitVerdict()

	if won && w.drawn.phase == inTrial {
		w.strike()
		w.sleep(pick(w.rand, 2*time.Second, 6*time.Second, 15*time.Second))
		won = w.awaitVerdict()
	}

	if !won && !w.struck && w.drawn.phase != inRollback {
		w.fatalf("rolled back", "without a fault")
	}

	if won {
		w.strikeAround(inStop)
		w.remove(&w.old)
	} else {
		w.remove(&w.fresh)
	}
}

// strikeInMove begins the faults in the middle of one of the next handoffs.
func (w *sickWorld) strikeInMove() { w.moves.Store(1 + w.rand.Int32N(12)) }

// strikeAround begins the faults shortly before or after the caller's next action, if this is their phase.
func (w *sickWorld) strikeAround(phase deployPhase) {
	if phase != w.drawn.phase {
		return
	}

	switch w.rand.IntN(3) {
	case 0:
		w.strike()
		w.sleep(upTo(w.rand, 3*time.Second))
	case 1:
		w.strikeInMove()
	default:
		w.after(upTo(w.rand, time.Second), w.strike)
	}
}

// rollBack is the user's decision against the release, in a stage or in the bake.
func (w *sickWorld) rollBack() {
	w.awaitRollout(pick(w.rand, admin.Gating, admin.Baking), admin.Baking)
	w.strikeAround(inRollback)
	w.notef("undo the rollout")
	w.await("the undo", func() error {
		return w.aside(30*time.Second, func(ctx context.Context) error {
			c, s, err := w.consultHealthy(ctx)
			if err != nil || w.turnedBack(s) {
				return err
			}

			_, err = c.UndoRollout(ctx, admin.UndoRequest{RequestID: "undo"})

			return err
		})
	})
}

func (w *sickWorld) turnedBack(s admin.Status) bool {
	ro := s.Rollout

	return ro != nil && (ro.To == w.release.String() || slices.Contains([]admin.Phase{admin.Aborting, admin.RollingBack, admin.RolledBack}, ro.Phase))
}

// watchStatus polls the status until check accepts it.
func (w *sickWorld) watchStatus(what string, check func(admin.Status) error) {
	for deadline := time.Now().Add(patience); ; w.sleep(deployPoll) {
		s, err := w.inspect()
		if err == nil {
			err = check(s)
		}

		switch {
		case err == nil:
			return
		case len(w.agenda) > 0:
			deadline = time.Now().Add(patience)
		case time.Now().After(deadline):
			w.fatalf("stuck", "waited %v for %s: %v; %q", patience, what, err, s.Reasons)
		}
	}
}

func (w *sickWorld) awaitRollout(phases ...admin.Phase) {
	w.watchStatus("the rollout", func(s admin.Status) error {
		ro := s.Rollout

		return unless(ro != nil && (slices.Contains(phases, ro.Phase) || ro.Phase.Ended()), "it is %+v", ro)
	})
}

// awaitVerdict reports whether the new nodes turn ready. A fault may also turn the cluster against their release.
func (w *sickWorld) awaitVerdict() (won bool) {
	w.watchStatus("the end of the deploy", func(s admin.Status) error {
		ro := s.Rollout
		rejected := slices.ContainsFunc(s.Releases, func(r admin.Release) bool { return r.Standing == admin.Rejected })

		if ro != nil && !ro.Phase.Ended() {
			return errors.New("the rollout is " + string(ro.Phase) + ": " + ro.Message)
		}

		won = !rejected && !w.turnedBack(s)
		if won {
			return w.allReady(w.fresh)
		}

		return w.allReady(without(w.old, w.sickMachines()...))
	})
	w.notef("the new release has won: %t", won)

	return won
}

// remove stops the machines of one side, together or in turn, and deletes their disks.
func (w *sickWorld) remove(side *[]*machine) {
	batch := pick(w.rand, 1, w.Nodes)

	for len(*side) > 0 {
		group := shuffled(w.rand, *side)[:min(batch, len(*side))]
		*side = without(*side, group...)

		for group = w.terminate(group); len(group) > 0; group = w.terminate(group) {
			w.awaitHealed()
			w.sleep(5 * time.Second)
		}
	}
}

// terminate deletes machines as Kubernetes does: whatever their exit status, and by force after the grace period.
// It restarts and returns those that a crash of all nodes has hit before or during their stop, because that crash destroys no disk.
func (w *sickWorld) terminate(group []*machine) (spared []*machine) {
	w.inspect() // a later node may lack the events so far
	w.notef("stop and delete %v", group)

	crashed := map[*machine]bool{} // those that have not rejoined since

	for _, m := range group {
		m.enabled = false
		if m.run != nil {
			crashed[m] = w.struck && m.run.Ready(w.t.Context()) != nil
			m.run.stopping = true
			m.run.Terminate()
		}
	}

	for deadline := time.Now().Add(stopGrace); len(group) > 0; w.sleep(tickTime) {
		for _, m := range group {
			if m.run != nil && time.Now().After(deadline) {
				w.kill(0, m)
			}

			switch {
			case m.run != nil:
				continue
			case w.drawn.trouble == allCrash && (crashed[m] || errors.Is(m.exit, errKilled)):
				spared = append(spared, m)
				w.start(m)
			default:
				w.departed[m.name] = time.Now()
				w.discard(m)
			}

			group = without(group, m)
		}
	}

	return spared
}

// replaceDead starts another machine in place of one that died, unless that one was being removed.
func (w *sickWorld) replaceDead(dead *machine) {
	for _, side := range []*[]*machine{&w.old, &w.fresh} {
		if slices.Contains(*side, dead) {
			m := w.provisionBeside(*side, 1, dead.release)[0]
			delay := pick(w.faults, time.Second, 3*time.Second, 10*time.Second)
			m.bootAt = time.Now().Add(delay)
			w.after(delay, func() {})
			*side = append(without(*side, dead), m)
		}
	}
}
