package watch

import (
	"context"
	"errors"
	"iter"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

// Results yields each new answer of a subscription, decoded by read.
func Results[T any](ctx context.Context, w *Subscription, read func(*handoff.Body) (T, error)) iter.Seq2[T, error] {
	return results(ctx, w, func(*reply) *membudget.Shared { return nil }, func(r *reply) (T, error) { return read(&r.body) })
}

// PrivateResults is [Results] for a remote watcher that needs its own encoding of each answer.
func PrivateResults(ctx context.Context, w *Subscription, encode func(*handoff.Body) ([]byte, error)) iter.Seq2[[]byte, error] {
	claim := func(r *reply) *membudget.Shared { return w.svc.claimFor(&r.body) }

	return results(ctx, w, claim, func(r *reply) ([]byte, error) { return encode(&r.body) })
}

func (ws *Service) claimFor(answer *handoff.Body) *membudget.Shared {
	return ws.Memory.Requests.Share(membudget.ReplyCopies * len(answer.Bytes))
}

// JSONResults is [Results] for remote watchers. They share one encoding of each answer, with or
// without quoted integers, and must not change it.
func JSONResults(ctx context.Context, w *Subscription, quoted bool, encode func(*handoff.Body) ([]byte, error)) iter.Seq2[[]byte, error] {
	return results(ctx, w, func(r *reply) *membudget.Shared { return r.memory }, func(r *reply) ([]byte, error) {
		e := &r.plain
		if quoted {
			e = &r.quoted
		}

		e.once.Do(func() { e.text, e.err = encode(&r.body) })

		return e.text, e.err
	})
}

// results yields each answer under its claim. While there is no memory for that, the watcher waits, and skips to the latest answer.
func results[T any](
	ctx context.Context, w *Subscription, claim func(*reply) *membudget.Shared, read func(*reply) (T, error),
) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		w := w.svc.subscriptions.join(w)
		defer w.svc.subscriptions.leave(w)

		deliver := func(r *result, memory *membudget.Shared) bool {
			defer memory.Leave()

			var answer T

			err := r.err
			if err == nil {
				answer, err = read(r.reply)
			}

			return yield(answer, err) && !errors.Is(err, lifecycle.ErrStopped) && !errors.Is(err, router.ErrPoisonRequest)
		}

		var seen segue.Digest

		for r := w.next(ctx, seen); r != nil; r = w.next(ctx, seen) {
			memory := claim(r.reply)
			for memory.Enter() != nil {
				if !clock.Pause(ctx, memoryPause) {
					return
				}

				r = w.last.Load()
				memory = claim(r.reply)
			}

			if r.digest == seen { // the answer has changed back meanwhile
				memory.Leave()
			} else if !deliver(r, memory) {
				return
			}

			seen = r.digest
		}
	}
}
