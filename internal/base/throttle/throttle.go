// Package throttle bounds how many tasks run at once, without a goroutine for each that waits.
package throttle

import "sync"

// Limit is the number of tasks of a [Queue] that may run at once.
const Limit = 64

// A Queue holds the tasks that wait, in order. Its zero value is empty, and it is safe for concurrent use.
type Queue[T any] struct {
	mu      sync.Mutex
	running int
	waiting []T
}

// Enter reports whether a task may start now. Otherwise a later [Queue.Leave] starts it.
func (q *Queue[T]) Enter(task T) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.running >= Limit {
		q.waiting = append(q.waiting, task)

		return false
	}

	q.running++

	return true
}

// TryEnter reports whether a task that cannot wait may start. Each running task may start one such task, so the limit for
// TryEnter is twice [Limit].
func (q *Queue[T]) TryEnter() bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.running >= 2*Limit {
		return false
	}

	q.running++

	return true
}

// Leave reports that a task has ended, and passes the next one, if any, to start.
func (q *Queue[T]) Leave(start func(T)) {
	if task, ok := q.next(); ok {
		start(task)
	}
}

func (q *Queue[T]) next() (task T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.waiting) == 0 || q.running > Limit {
		q.running--

		return task, false
	}

	task = q.waiting[0]
	clear(q.waiting[:1])
	q.waiting = q.waiting[1:]

	if len(q.waiting) == 0 {
		q.waiting = nil
	}

	return task, true
}
