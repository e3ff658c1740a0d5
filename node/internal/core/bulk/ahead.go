package bulk

import (
	"context"
	"iter"
	"sync"
)

// Ahead yields the results of read for the numbers below n, in order. It runs or holds up to depth of them at a time, so
// that their round trips overlap. When the loop ends, it cancels the remaining reads and waits for them.
func Ahead[T any](ctx context.Context, n, depth int, read func(ctx context.Context, i int) (T, error)) iter.Seq2[T, error] {
	type result struct {
		value T
		err   error
	}

	return func(yield func(T, error) bool) {
		var reads sync.WaitGroup
		defer reads.Wait()

		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		var queue []chan result

		for next := range n {
			for i := next + len(queue); i < n && len(queue) < depth; i++ {
				done := make(chan result, 1)
				queue = append(queue, done)

				reads.Go(func() {
					value, err := read(ctx, i)
					done <- result{value, err}
				})
			}

			if r := <-queue[0]; !yield(r.value, r.err) {
				return
			}

			queue = queue[1:]
		}
	}
}
