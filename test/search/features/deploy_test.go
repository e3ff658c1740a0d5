//go:build scenarios

package features_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
)

const (
	warmUp     = 5 * time.Second  // gives the old release a history
	checkTime  = 10 * time.Second // after which a release without a rollout counts as refused
	deployTime = 3 * time.Minute  // bounds each wait
	// Messages to a handler that is gone delay later ones for 30 s.
	deliveryTime = 45 * time.Second
)

// An outcome is how the deploy of the new release has ended.
type outcome string

const (
	completed   outcome = "completed"
	undone      outcome = "undone"
	stillCalled outcome = "refused for a called handler"
	stillTimed  outcome = "refused for pending timers"
	stopped     outcome = "stopped"
)

// play deploys both releases under traffic, and audits the result.
func (s *site) play() outcome {
	s.install(s.base)

	stop := s.startClients()
	defer stop()

	s.Advance(warmUp)

	result := s.deploy()
	if result == completed && s.undo == redeploy {
		s.Advance(warmUp)

		result = undone
	}

	if result != completed {
		s.undone.Store(true)
		s.install(s.base)
	}

	s.Advance(2 * thinkTime)
	stop()
	s.auditAll()
	s.auditRemovedKinds()

	return result
}

// install waits until a release has replaced all other pods.
func (s *site) install(r *release) {
	s.notef("INSTALL %s", r.version)
	s.template = r

	for began := time.Now(); !s.reconcile(); {
		if time.Since(began) > deployTime {
			s.t.Fatalf("%s is not installed after %v: %s", r.version, deployTime, s.unreadiness())
		}
	}
}

func (s *site) unreadiness() string {
	if p := find(s.pods, func(p *pod) bool { return !p.ready && !p.terminating }); p != nil {
		_, text := p.Probe(s.t.Context(), "/readyz")

		return fmt.Sprint(p.Name(), ": ", text)
	}

	return "no pod is unready"
}

// rollout returns the latest rollout, if any.
func (s *site) rollout() (ro admin.Rollout) {
	if all, err := s.contact().Admin().Rollouts(s.t.Context()); err == nil && len(all) > 0 {
		ro = all[0]
	}

	return ro
}

// deploy follows the new release until it has replaced the old one, or the operator must go back.
func (s *site) deploy() outcome {
	s.notef("DEPLOY %s", s.next.version)
	s.template = s.next

	var (
		began, seen = time.Now(), ""
		undoAt      time.Time
		ro          admin.Rollout
	)

	for time.Since(began) < deployTime {
		settled := s.reconcile()
		ro = s.rollout()

		if now := fmt.Sprint(ro.Phase, " to ", ro.To, ", stage ", ro.Stage, " of ", ro.Stages); now != seen {
			seen = now
			s.notef("the rollout is %s: %s", now, ro.Message)
		}

		s.checkShare(&ro)

		switch {
		case s.undone.Load():
			if ro.Phase.Ended() && (ro.Phase == admin.RolledBack || ro.To == oldVersion) {
				return undone
			}
		case ro.Phase == admin.RolledBack, ro.Phase == admin.Failed:
			return s.judgeRefusal(ro.Message, ro.Ledger.Shards)
		case ro.Phase == "" && !slices.ContainsFunc(s.pods, s.serves) && time.Since(began) > checkTime:
			return s.judgeRefusal(s.unreadiness(), 0)
		case settled && ro.Phase == admin.Completed:
			s.checkDuration(time.Since(began))

			return completed
		case undoAt.IsZero() && s.undoIsDue(&ro):
			undoAt = time.Now().Add(s.undoDelay)
		case !undoAt.IsZero() && time.Now().After(undoAt):
			s.goBack(&ro)
		}
	}

	s.failf("the deploy has not ended after %v: the rollout is %s (%s); %s", deployTime, seen, ro.Message, s.unreadiness())

	return stopped
}

func (s *site) serves(p *pod) bool { return p.release == s.next && p.ready }

func (s *site) undoIsDue(ro *admin.Rollout) bool {
	if s.undo == abort && (ro.Phase == admin.Gating || ro.Phase == admin.Progressing) {
		return ro.Stage > s.undoStage%max(len(ro.Stages)-1, 1)
	}

	return ro.Phase == admin.Baking && (s.undo == abort || s.undo == undoInBake)
}

func (s *site) goBack(ro *admin.Rollout) {
	s.notef("UNDO in phase %s", ro.Phase)
	s.undone.Store(true)

	var err error

	if ro.Phase == admin.Baking || ro.Phase == admin.Finalizing || ro.Phase == admin.Completed {
		_, err = s.contact().Admin().UndoRollout(s.t.Context(), admin.UndoRequest{})
	} else {
		_, err = s.contact().Admin().AbortRollout(s.t.Context(), ro.Revision, admin.AbortRequest{})
	}

	if err != nil {
		s.failf("the operator could not go back: %v", err)
	}
}

// mayBeRefused reports whether the new release has one of the two faults for which Segue refuses it.
func (p *plan) mayBeRefused() bool { return p.needsBothOrders() || p.next.drops(byTimer) }

func (p *plan) needsBothOrders() bool { return p.next.exceeds(p.base) && p.next.drops() }

func (s *site) judgeRefusal(reason string, moves uint64) outcome {
	s.notef("REFUSED: %s", reason)

	switch {
	case moves == 0 && s.needsBothOrders() && strings.Contains(reason, "still called"):
		return stillCalled
	case moves == 0 && s.next.drops(byTimer) && strings.Contains(reason, "timers"):
		return stillTimed
	}

	s.failf("a good release is stopped after %d moves: %s", moves, reason)

	return stopped
}

// checkShare requires that shards move ahead of their stage only for a call that order cannot help.
func (s *site) checkShare(ro *admin.Rollout) {
	if ro.To != newVersion || ro.Phase != admin.Gating || s.surge < s.replicas || s.next.outgrows(s.base) || s.base.outgrows(s.next) {
		return
	}

	for _, percent := range []int{5, 50, 100} {
		if !slices.Contains(ro.Stages, percent) {
			s.failf("the stages %v lack %d%%", ro.Stages, percent)
		}
	}

	if share := (ro.Stages[ro.Stage-1]*shards + 99) / 100; ro.Share.At+ro.Share.Moving > share {
		s.failf("stage %d of %v has the shards %+v, want at most %d", ro.Stage, ro.Stages, ro.Share, share)
	}
}

// checkDuration requires about the simulated time of a deploy that needs no order.
func (s *site) checkDuration(took time.Duration) {
	s.notef("COMPLETED after %v", took)

	// Order turns two waits into five of half the length. Each batch of pods needs time to start and stop.
	limit := 5*stageTime/2 + bakeTime + time.Duration(1+s.replicas/s.surge)*5*time.Second

	if s.surge < s.replicas {
		limit += 30 * time.Second // the gates hold the bake after the stop of the node that evaluated them
	}

	s.ledger.locked(func() {
		if s.ledger.excused > 0 {
			limit += 2 * time.Minute // the errors gate waits to see whether the requests for a lost feature die away
		}
	})

	if took > limit {
		s.failf("the deploy took %v, want at most %v", took, limit)
	}
}

// auditAll waits for the timers and sent messages, and checks every process.
func (s *site) auditAll() {
	for _, p := range s.pods {
		p.stopGoroutines()
	}

	s.Advance(timerDelay + tick)

	deadline := time.Now().Add(deliveryTime)

	for _, key := range s.ledger.keys() {
		err := s.audit(s.template, s.contact().Node.Node, key)
		for ; err != nil && time.Now().Before(deadline); err = s.audit(s.template, s.contact().Node.Node, key) {
			s.Advance(5 * time.Second)
		}

		if err != nil {
			s.failf("%v", err)
		}
	}

	if losses, err := s.contact().Admin().Losses(s.t.Context()); err != nil || len(losses) > 0 {
		s.failf("the cluster reports the losses %+v: %v", losses, err)
	}
}
