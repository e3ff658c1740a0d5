//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// endanger notes that the machine's node has failed, and what the manual allows that to lose. With the defaults, the
// oracle accepts none of these excuses.
func (w *world) endanger(m *machine) {
	oldest := w.step.began.Add(-2 * node.DefaultAsyncBound) // the store may have failed since the step began

	switch {
	case w.Strict:
	case m.release.storage == noStore:
		w.oracle.excuse(time.Time{})
	case w.Level == node.DurabilityAsync && slices.ContainsFunc(w.machines, func(m *machine) bool { return m.release.storage == noStore }):
		w.oracle.excuse(time.Time{})
	case w.Mirrors && len(w.machines) == 1 && w.lastCompany.Before(oldest): // without their mirrors, replies wait for the store
	case w.Level == node.DurabilityAsync:
		w.oracle.excuse(oldest)
	}

	// A node without durability commits a handoff before the target's store has the shard. What that node has
	// acknowledged stays volatile until then, unless a bake keeps a second copy.
	canFail := m.release.storage == shared || (m.release.storage == embedded && !w.Files)
	if canFail && m.offline.Load() && !w.step.baking && !w.lastVolatile.Before(m.offlineSince) {
		w.oracle.allow(excuse{newest: w.lastVolatile, only: m.name})
	}
}

// reviewLosses passes loss records to the oracle and accepts them, as the runbook says.
func (w *world) reviewLosses(ctx context.Context, c *admin.Client) error {
	records, err := c.Losses(ctx)
	if err != nil {
		return err
	}

	w.oracle.reported(records, w.step.began)

	if i := slices.IndexFunc(records, func(l admin.Loss) bool { return !l.Stranded && l.Accepted == 0 }); i >= 0 {
		_, err = c.AcceptLosses(ctx, admin.AcceptRequest{All: true, Seen: records[i].Index})
	}

	return err
}

func (w *world) healthy() error {
	return w.ask(func(ctx context.Context, c *admin.Client, s admin.Status) error {
		if err := w.reviewLosses(ctx, c); err != nil {
			return err
		}

		if err := unless(s.Shards.Owned == s.Shards.Total, "shards are %+v: %q", s.Shards, s.Reasons); err != nil {
			return err
		}

		// That hook stays disabled, and no client uses its account.
		count := len(slices.DeleteFunc(causes(&s), func(r string) bool {
			return strings.Contains(r, "1 timer or activation is overdue: the activation hook of plain/"+deadlyKey)
		}))

		return unless(count == 0, "the cluster is %s: %q", s.Health, s.Reasons)
	})
}

// settle waits until all nodes are ready and the cluster is healthy.
func (w *world) settle() {
	w.await("a healthy cluster", func() error {
		if err := w.healthy(); err != nil {
			return err
		}

		return w.allReady(w.machines)
	})
}

// readEverything reads all processes at once. The clients must be paused.
func (w *world) readEverything() error {
	return w.aside(2*callTimeout, func(ctx context.Context) error {
		var group sync.WaitGroup

		c := &w.clients
		accounts := slices.Concat(c.accounts, c.sleepers)
		errs := make([]error, len(accounts)+len(c.registers))

		for i, address := range accounts {
			group.Go(func() { errs[i] = w.read(ctx, address) })
		}

		for i, reg := range c.registers {
			group.Go(func() { errs[len(accounts)+i] = w.readRegister(ctx, reg) })
		}

		group.Wait()

		return errors.Join(errs...)
	})
}

// serves requires that everything is served while the cluster says that it is healthy.
func (w *world) serves() {
	for since := time.Now(); ; w.sleep(maxPoll) {
		err := w.readEverything()
		if err == nil {
			return
		}

		if w.healthy() != nil {
			w.settle()

			since = time.Now()
			if time.Since(w.step.began) > time.Hour {
				w.fatalf("stuck", "the cluster is healthy only at times: %v", err)
			}
		}

		if time.Since(since) > noticeWithin {
			w.fatalf("false health", "the cluster has been healthy for %v, but: %v", noticeWithin, err)
		}
	}
}

// audit compares all state with what the clients were told.
func (w *world) audit() {
	resume := w.pauseClients()
	defer resume()

	w.await("messages and timers", func() error {
		w.serves()

		if w.oracle.unfinished() != nil {
			w.settle() // for its loss records
			w.retryDeadLetters()
		}

		return w.oracle.unfinished()
	})

	w.auditOthers()
	w.auditStreams()
	w.settle()
	w.oracle.judge()
	w.sleep(time.Millisecond)
}

// retryDeadLetters resends what was refused because its receiver was lost, or ran out of attempts.
// A failure shows as a message that does not arrive.
func (w *world) retryDeadLetters() {
	w.ask(func(ctx context.Context, c *admin.Client, _ admin.Status) error {
		list, err := c.DeadLetters(ctx, "")

		for _, letter := range list.Letters {
			if letter.Message == noticeName { // no release may be left that takes it
				continue
			}

			if ofApplication(letter) { // its own audit judges it
				continue
			}

			if !exhausted(letter) && !failedOnBadRelease(letter) && !w.blamedForCrashes(letter) {
				w.oracle.doubt("dead letter", time.Time{}, fmt.Sprintf("%s cannot send to %s: %s", letter.Process, letter.To, letter.Reason), letter.To)
			}

			_, err = c.ResolveDeadLetters(ctx, admin.RetryDeadLetters, admin.DeadLetterRequest{Process: letter.Process, IDs: []string{letter.ID}})
		}

		return err
	})
}

// blamedForCrashes reports whether a timer or message was given up because two of the step's kills hit it.
func (w *world) blamedForCrashes(letter admin.DeadLetter) bool {
	return w.step.kills >= 2 && strings.Contains(letter.Reason, "crashed")
}

// auditOthers requires that shards without processes are served too, and that a process whose
// handler panicked has its state.
func (w *world) auditOthers() {
	w.await("the keys that no client uses", func() error {
		err := w.aside(callTimeout, func(ctx context.Context) error {
			for i := range 2 * w.Shards {
				if err := w.read(ctx, fmt.Sprint("plain/unused", i)); err != nil {
					return err
				}
			}

			return w.read(ctx, panickingAccount)
		})
		if err != nil {
			return errors.Join(err, w.healthy())
		}

		return nil
	})
}
