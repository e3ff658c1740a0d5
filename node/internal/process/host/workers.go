package host

import (
	"context"
	"fmt"
	"runtime"
	"runtime/pprof"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/percpu"
	"github.com/segue-cluster/segue/internal/base/throttle"
)

// A task is a worker's unit of work: one turn, or a batch of processes that move together.
type task struct {
	works []work
	block func()        // if set, runs instead of works and reports its own outcome
	to    handoff.Peer  // the other end of the open session
	token segue.Token   // the fencing token of a turn
	pause time.Duration // longest pause of a large process that changes faster than it is copied; 0: no limit
	whole bool          // a shard moves, not one quarantined process
	yield bool          // the worker lets other goroutines run first
	since time.Time     // when it was given to a worker, if its wait is sampled
	at    int           // index of the current element of works

	throttled bool            // it counts towards the limit of Host.arrivals
	slot      *throttle.Slots // in which its turn holds a slot, if any

	frozen    []handoff.Frozen    // outcomes of the freezes so far
	activated []handoff.Activated // outcomes of the activations so far
}

// work is one effect for one process. The protocol allows one at a time for each process.
type work struct {
	p      *process
	effect handoff.Effect
}

// add appends an effect. All effects of a task must have the same Kind.
func (t *task) add(p *process, e *handoff.Effect) {
	t.works = append(t.works, work{p, *e})
}

// workers runs each task on its own goroutine. Some idle goroutines are kept for later tasks, because growing the
// stack of a new one costs as much as a short turn.
type workers struct {
	run   func(*task)
	left  func(*task) // resumes a task after application code has called runtime.Goexit
	keep  int         // maximum number of idle workers in each pool
	tasks sync.Pool
	spare sync.Pool // reusable *worker values whose goroutines have ended
	group sync.WaitGroup
	pools *percpu.Values[pool] // one for each processor, for cache locality

	waited atomic.Int64 // moving average of how long turns wait for a worker, in nanoseconds
}

// A pool holds the workers to which one processor gives its tasks.
type pool struct {
	inline sync.WaitGroup // turns that run on their callers' goroutines

	mu     sync.Mutex // guards the fields below
	all    map[*worker]struct{}
	idle   []*worker
	turns  uint64 // number of turns started
	closed bool
}

// A worker is one goroutine of a pool.
type worker struct {
	next  chan *task
	id    string   // the value of its [WorkerLabel]
	label func()   // sets that label on the calling goroutine
	turn  *process // the process whose turn is running, or nil; guarded by the pool's lock
}

func newWorker() *worker {
	x := &worker{next: make(chan *task, 1)}
	x.id = fmt.Sprintf("%p", x) // unique among the nodes of a program

	//nolint:forbidigo // the context only carries the label
	labels := pprof.WithLabels(context.Background(), pprof.Labels(WorkerLabel, x.id))
	x.label = func() { pprof.SetGoroutineLabels(labels) }

	return x
}

// One turn in waitSample measures its wait for a worker.
const waitSample = 16

// One in inlineSample turns that could run inline goes to a worker, so that its wait is measured.
const inlineSample = 4 * waitSample

// A worker yields the processor before one turn in yieldEvery. A local caller and its worker wake each other, and
// the Go scheduler prefers such goroutines to those that the network has woken. Tight loops of local calls would
// otherwise delay heartbeats and leases for seconds.
const yieldEvery = 2 * inlineSample

// keptWorkers is the number of idle workers that each pool keeps.
const keptWorkers = 64

func newWorkers(run, left func(*task)) *workers {
	return &workers{
		run: run, left: left, keep: keptWorkers, pools: percpu.New[pool](),
		tasks: sync.Pool{New: func() any { return new(task) }}, spare: sync.Pool{New: func() any { return newWorker() }},
	}
}

// task returns an empty task, to be given to do.
func (w *workers) task() *task {
	return w.tasks.Get().(*task)
}

// do starts a task and returns at once.
func (w *workers) do(t *task) {
	var turn *process

	c := w.pools.Mine()
	c.mu.Lock()

	if t.block == nil && t.works[0].effect.Kind == handoff.EffectRun {
		turn = t.works[0].p

		c.turns++
		if c.turns%waitSample == 0 {
			t.since = time.Now()
			t.yield = c.turns%yieldEvery == 0
		}
	}

	n := len(c.idle)
	if n == 0 {
		if c.all == nil {
			c.all = map[*worker]struct{}{}
		}

		x := w.spare.Get().(*worker)
		x.turn, c.all[x] = turn, struct{}{}
		c.mu.Unlock()
		w.group.Go(func() { w.work(c, x, t) })

		return
	}

	x := c.idle[n-1] // the most recently used worker has a warm cache
	x.turn, c.idle = turn, c.idle[:n-1]
	c.mu.Unlock()

	x.next <- t // never blocks: there is one send for each entry of idle
}

// work runs a task, and those that follow as long as the worker is kept.
func (w *workers) work(c *pool, x *worker, t *task) {
	defer w.retire(c, x)

	x.label()

	for t != nil {
		if !t.since.IsZero() {
			before := w.waited.Load()
			w.waited.Store(before + (int64(time.Since(t.since))-before)/8) // losing a concurrent update is harmless
		}

		if t.yield {
			runtime.Gosched()
		}

		w.try(t)
		w.recycle(t)

		if !c.rest(x, w.keep) {
			return
		}

		t = <-x.next
	}
}

// retire removes a worker whose goroutine ends.
func (w *workers) retire(c *pool, x *worker) {
	c.mu.Lock()
	x.turn = nil
	delete(c.all, x)
	c.mu.Unlock()

	w.spare.Put(x)
}

// assignments returns the ID of the worker that runs a turn of each process.
func (w *workers) assignments() map[segue.Address]string {
	ids := map[segue.Address]string{}

	for c := range w.pools.All() {
		c.mu.Lock()

		for x := range c.all {
			if x.turn != nil {
				ids[x.turn.Addr] = x.id
			}
		}

		c.mu.Unlock()
	}

	return ids
}

// recycle keeps the memory of a finished task for the next one.
func (w *workers) recycle(t *task) {
	clear(t.works)
	clear(t.frozen)
	clear(t.activated)
	*t = task{works: t.works[:0], frozen: t.frozen[:0], activated: t.activated[:0]}
	w.tasks.Put(t)
}

// borrow registers a turn that its caller runs, and returns the pool whose inline group must be
// told of its end. It returns nil if a worker must run the turn: during shutdown, and for the
// turns whose wait is sampled, because handoffs are paced by that wait.
func (w *workers) borrow() *pool {
	c := w.pools.Mine()

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed || (c.turns+1)%inlineSample == 0 {
		return nil
	}

	c.turns++
	c.inline.Add(1)

	return c
}

// try runs a task. If application code calls runtime.Goexit, as FailNow does, a new goroutine resumes the task.
func (w *workers) try(t *task) {
	returned := false

	defer func() {
		if !returned { // runtime.Goexit, or a panic that ends the program
			w.group.Go(func() { w.left(t) })
		}
	}()

	w.run(t)

	returned = true
}

// load returns the number of turns and their average wait for a worker.
func (w *workers) load() handoff.Load {
	l := handoff.Load{Wait: time.Duration(w.waited.Load())}

	for c := range w.pools.All() {
		c.mu.Lock()
		l.Turns += c.turns
		c.mu.Unlock()
	}

	return l
}

// rest marks a worker as idle. It reports false if the pool is closed or already has keep idle workers.
func (c *pool) rest(x *worker, keep int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.closed || len(c.idle) >= keep {
		return false
	}

	x.turn, c.idle = nil, append(c.idle, x)

	return true
}

// wait stops the idle workers and returns when the last task has ended.
func (w *workers) wait() {
	for c := range w.pools.All() {
		c.mu.Lock()
		c.closed = true
		idle := c.idle
		c.idle = nil
		c.mu.Unlock()

		for _, x := range idle {
			x.next <- nil
		}
	}

	for c := range w.pools.All() {
		c.inline.Wait() // before w.group, because an inline turn may start a worker
	}

	w.group.Wait()
}
