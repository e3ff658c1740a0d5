package outbox

import (
	"context"
	"sync"

	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// A pool runs tasks in order of arrival, on a limited number of goroutines. It keeps none while it is idle.
type pool struct {
	size int
	wake chan struct{}

	mu      sync.Mutex // guards the fields below
	tasks   []func(context.Context)
	running int
}

func newPool(size int) *pool { return &pool{size: size, wake: make(chan struct{}, 1)} }

// add queues a task without blocking.
func (p *pool) add(task func(context.Context)) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.tasks = append(p.tasks, task)
	wake.Signal(p.wake)
}

// next returns a task for a new goroutine, or for one that has finished a task. It returns nil if there is no task, or if
// the pool is at its limit.
func (p *pool) next(finished bool) (task func(context.Context)) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if finished {
		p.running--
	}

	if len(p.tasks) > 0 && p.running < p.size {
		task, p.tasks[0] = p.tasks[0], nil
		p.tasks = p.tasks[1:]
		p.running++
	}

	return task
}

// run starts tasks until ctx is done, and then waits for those that have started.
func (p *pool) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	for ctx.Err() == nil {
		if task := p.next(false); task != nil {
			wg.Go(func() {
				for ; task != nil && ctx.Err() == nil; task = p.next(true) {
					task(ctx)
				}
			})

			continue
		}

		select {
		case <-p.wake:
		case <-ctx.Done():
		}
	}
}
