// Package job runs work that outlasts a request. A caller that repeats its request finds the same job.
package job

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
)

// maxIdle is how long a job is kept, running or not, after its last caller has left.
const maxIdle = time.Minute

// A Runner ties jobs to the life of a node.
type Runner struct {
	Background *sync.WaitGroup
	Closing    <-chan struct{}
	Log        *slog.Logger
}

// A Set holds jobs by key. The zero value is empty.
type Set[K comparable, R any] struct {
	mu   sync.Mutex // guards the field below
	jobs map[K]*Job[R]
}

// A Job computes an R.
type Job[R any] struct {
	Done   chan struct{}           // closed when the result is final
	Cancel context.CancelCauseFunc // also removes the job from its set

	ctx  context.Context
	idle *time.Timer
	step atomic.Pointer[Describe]

	mu     sync.Mutex // guards the fields below
	result R
	err    error
}

// Find returns the job of a key, which it starts if necessary. The job does not end with ctx.
func (s *Set[K, R]) Find(ctx context.Context, r Runner, key K, run func(context.Context, *Job[R]) (R, error)) *Job[R] {
	s.mu.Lock()
	defer s.mu.Unlock()

	if j := s.jobs[key]; j != nil && j.ctx.Err() == nil {
		j.idle.Reset(maxIdle)

		return j
	}

	if s.jobs == nil {
		s.jobs = map[K]*Job[R]{}
	}

	j := &Job[R]{Done: make(chan struct{}), idle: time.NewTimer(maxIdle)}
	j.ctx, j.Cancel = context.WithCancelCause(context.WithValue(context.WithoutCancel(ctx), stepKey{}, &j.step))
	s.jobs[key] = j

	r.Background.Go(func() {
		defer close(j.Done)

		// As in an HTTP handler, a bug in an operator's request must not end the node, which holds the state.
		defer func() {
			if v := recover(); v != nil {
				r.Log.ErrorContext(j.ctx, "a check panicked", "panic", fmt.Sprint(v), "stack", string(debug.Stack()))
				j.Update(*new(R), fmt.Errorf("the check failed unexpectedly; see the node's log: %w", segue.ErrInternal))
			}
		}()

		j.Update(run(j.ctx, j))
	})
	r.Background.Go(func() { s.expire(key, j, r.Closing) })

	return j
}

func (s *Set[K, R]) expire(key K, j *Job[R], closing <-chan struct{}) {
	select {
	case <-j.idle.C:
	case <-j.ctx.Done():
	case <-closing:
	}

	j.Cancel(nil)

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.jobs[key] == j {
		delete(s.jobs, key)
	}
}

// Update sets the result so far.
func (j *Job[R]) Update(result R, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.result, j.err = result, err
}

// Poll returns the result so far, and keeps the job alive.
func (j *Job[R]) Poll() (R, error) {
	j.idle.Reset(maxIdle)

	j.mu.Lock()
	defer j.mu.Unlock()

	return j.result, j.err
}

// Describe returns the progress of a step, for operators.
type Describe func(context.Context) string

type stepKey struct{}

// Step marks the start of a long part of a job, such as a scan of all processes. Until end is called,
// [Job.Progress] calls d. If ctx does not belong to a job, Step does nothing.
func Step(ctx context.Context, d Describe) (end func()) {
	step, ok := ctx.Value(stepKey{}).(*atomic.Pointer[Describe])
	if !ok {
		return func() {}
	}

	step.Store(&d)

	return func() { step.Store(nil) }
}

// Progress describes the current [Step], or returns "".
func (j *Job[R]) Progress(ctx context.Context) string {
	if d := j.step.Load(); d != nil {
		return (*d)(ctx)
	}

	return ""
}
