package archive

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

// An early backup is given up if its order has not been repeated for earlyLease.
const earlyLease = 15 * time.Second

// An early backup is the one before a rollout, begun before that rollout's rehearsal. The owners feed it with the copies that they make
// for the rehearsal. It gives way to any other backup, and displaces neither a running nor a kept one.
type early struct {
	order  Order
	taker  *holder
	passed time.Time // when the rehearsal did
}

// DuringRehearsal runs the rehearsal of a rollout together with an early backup. If the rehearsal reports success, the next call of
// [Keeper.BeforeRollout] only has to copy the rest. After any failure of the early backup, that call takes a whole one.
func (k *Keeper) DuringRehearsal(ctx context.Context, revision segue.Revision, to string, rehearse func() (passed bool)) {
	e := k.beginEarly(ctx, revision, to)
	if e == nil {
		rehearse()

		return
	}

	var renewals sync.WaitGroup

	renewing, stop := context.WithCancel(ctx)

	renewals.Go(func() {
		for waits := true; waits && clock.Pause(renewing, tick); {
			a, err := k.ask(renewing, e.taker.Node, &Request{Take: &e.order})
			waits = err != nil || a.Progress.Failure == ""
		}
	})

	passed := rehearse()

	stop()
	renewals.Wait()

	if passed {
		e.passed = time.Now()
		k.early.Store(e)
	} else {
		_, _ = k.ask(ctx, e.taker.Node, &Request{Yield: true}) // otherwise its lease expires
	}
}

// beginEarly returns nil if no backup is needed, or none has begun.
func (k *Keeper) beginEarly(ctx context.Context, revision segue.Revision, to string) *early {
	if _, known := k.outcome(revision, to); known {
		return nil
	}

	s := k.survey(ctx)

	takers := s.takers(func(h *holder) bool { return h.Release == to })
	if len(takers) == 0 || slices.ContainsFunc(s.holders, func(h holder) bool { return h.Scheduled }) {
		return nil
	}

	e := &early{taker: takers[0], order: Order{Key: rand.Text(), Occasion: rolloutOccasion(revision, to), Wait: true}}
	if a, err := k.ask(ctx, e.taker.Node, &Request{Take: &e.order}); err != nil || a.Progress.Failure != "" {
		return nil
	}

	return e
}

// completeEarly reports whether an early backup has become the one for an occasion.
func (k *Keeper) completeEarly(ctx context.Context, o backupfile.Occasion, progress func(uint64)) bool {
	e := k.early.Swap(nil)
	if e == nil || e.order.Occasion != o || time.Since(e.passed) > earlyLease {
		return false
	}

	e.order.Wait = false

	result := k.await(ctx, e.taker, &e.order, progress)
	if result.Failure != "" {
		k.Log.InfoContext(ctx, "failed to complete the backup that began with the rehearsal; taking another", "err", result.Failure)
	}

	return result.Failure == ""
}

func rolloutOccasion(revision segue.Revision, to string) backupfile.Occasion {
	return backupfile.Occasion{Reason: string(admin.BeforeRollout), Rollout: revision, To: to}
}
