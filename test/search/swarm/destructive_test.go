//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// A destructive release expires reminders after a second, and fails their timers and messages. After its rollback, each reminder
// must exist and have had both once.

const reminderCount = 12

type (
	reminder struct {
		Armed        bool
		Timers, Mail int
	}
	armReminder struct{ Delay time.Duration }
	remind      struct{ ByTimer, Panics bool }
)

func withDestructiveRelease(p plan) plan {
	for _, remainder := range []uint64{11, 15, 20} {
		var added bool

		p, added = withStep(p, remainder, action{name: "a release that destroys", run: (*world).destructiveRelease})
		p.Reminders = p.Reminders || added
	}

	return p
}

func (w *world) withReminderKind(r *run, kinds []node.Kind) []node.Kind {
	if !w.Reminders {
		return kinds
	}

	bad, idle := r.release.flaw == destroys, 72*time.Hour
	if bad {
		idle = time.Second
	}

	options := []node.KindOption{w.mirrorOption(), node.ExpireIdle(idle)}
	if w.Retries {
		options = append(options, node.DefaultRetry(node.RetryPolicy{Attempts: 2, Delay: 100 * time.Millisecond}))
	}

	return append(kinds, node.NewKind(schema.MustDefine[reminder]("reminder", 1), append(options,
		node.On("arm", func(t *node.Turn, s *reminder, m armReminder) (_ struct{}, err error) {
			if panics := m.Delay%3 == 0; !s.Armed {
				s.Armed = true
				err = errors.Join(t.After("due", m.Delay, remind{true, panics}), t.Send(t.Address().String(), remind{false, panics}))
			}

			return struct{}{}, err
		}),
		node.On("remind", func(_ *node.Turn, s *reminder, m remind) (_ struct{}, err error) {
			switch {
			case bad && m.Panics:
				panic(flawText)
			case bad:
				err = errors.New(flawText)
			case m.ByTimer:
				s.Timers++
			default:
				s.Mail++
			}

			return struct{}{}, err
		}),
		node.Query("read", func(_ *node.Turn, s *reminder, _ readAll) (reminder, error) { return *s, nil }))...))
}

// destructiveRelease arms half of the reminders before the rollout, and the others in its bake.
func (w *world) destructiveRelease() {
	arm := func(parity int) {
		for i := parity; i < reminderCount; i += 2 {
			w.call(fmt.Sprint("reminder/", i), armReminder{upTo(w.rand, 3*time.Second)}, nil)
		}
	}

	w.releases++
	to := release{serial: w.releases, version: w.release.version, storage: w.release.storage, flaw: destroys}
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)
	arm(0)

	revision := w.startRollout(to, true)
	w.mayStrike(3)

	judged := revision != needless
	if judged {
		w.awaitPhase(revision, admin.Baking)
		arm(1)
		w.mayFillVolume()
		w.mayStrike(2)
		w.sleep(upTo(w.rand, 6*time.Second))
		w.mayStrike(2)
		judged = w.rollBack(revision, to)
	}

	w.retireAll(added)
	w.awaitHealed()
	w.settle()

	if judged {
		w.auditReminders()
	}
}

// mayFillVolume takes a volume down to its reserve for a while.
func (w *world) mayFillVolume() {
	if w.release.storage != embedded || w.Files || chance(w.rand, 50) {
		return
	}

	m := pick(w.rand, w.machines...)
	w.notef("the volume of %v is nearly full", m)
	w.step.disturbed = true
	m.filled.Store(volumeBytes - reserveBytes/8)
	w.after(upTo(w.rand, 8*time.Second), func() { m.filled.Store(0) })
}

// rollBack aborts or undoes a rollout. It reports false if a fault has ended the trial in favor of the release.
func (w *world) rollBack(revision segue.Revision, to release) bool {
	if chance(w.rand, 50) {
		w.steer("abort", revision, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return c.AbortRollout(ctx, revision, admin.AbortRequest{})
		})
		w.awaitPhase(revision, admin.RolledBack)
	}

	won := w.outcome(w.startUndo(revision), to)
	ro := w.awaitPhase(revision, admin.RolledBack)

	return !won && (ro.Phase == admin.RolledBack || ro.Message == "undone in its bake")
}

func (w *world) auditReminders() {
	for i := range reminderCount {
		address := fmt.Sprint("reminder/", i)

		w.await("the timer and the message of "+address, func() error {
			var got reminder

			err := w.aside(callTimeout, func(ctx context.Context) error {
				return w.through(ctx, func(ctx context.Context, n *node.Node) (err error) {
					got, err = node.Call[reminder](ctx, n, address, readAll{})

					return err
				})
			})
			if got == (reminder{true, 1, 1}) || w.oracle.lostSince(w.step.began, address) {
				return nil
			}

			if w.step.kills >= 2 { // see [world.blamedForCrashes]
				w.retryDeadLetters()
			}

			return errors.Join(fmt.Errorf("it is %+v", got), err, w.healthy())
		})
	}
}
