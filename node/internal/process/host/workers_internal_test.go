package host

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// Tasks do not wait for each other, and all have ended when wait returns. Each pool keeps few idle workers.
func TestWorkers(t *testing.T) {
	t.Parallel()

	const tasks = 20

	began, open := make(chan uint64, tasks), make(chan struct{})
	w := newWorkers(func(x *task) {
		began <- x.works[0].effect.Turn

		<-open
	}, nil)
	w.keep = 3

	seen := map[uint64]bool{}

	for round := range uint64(2) {
		for i := range uint64(tasks) {
			x := w.task()
			x.add(nil, &handoff.Effect{Kind: handoff.EffectRun, Turn: 1 + round*tasks + i})
			w.do(x)
		}

		for range tasks {
			select {
			case n := <-began:
				seen[n] = true
			case <-time.After(10 * time.Second):
				t.Fatalf("%d tasks have begun, want %d", len(seen), tasks*(1+round))
			}
		}

		if round == 0 {
			close(open)
			idle(t, w)
		}
	}

	w.wait()

	if n := w.load().Turns; len(seen) != 2*tasks || seen[0] || n != 2*tasks {
		t.Errorf("%d tasks were run and %d counted, want %d", len(seen), n, 2*tasks)
	}

	for c := range w.pools.All() {
		if len(c.idle) != 0 {
			t.Errorf("%d workers of a crew are left, want none", len(c.idle))
		}
	}
}

// A caller and a worker that keep waking each other do not starve the scheduler's global
// queue, where goroutines wait that the network has woken.
func TestTurnsLetOthersRun(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	const yields = 200

	var (
		bystander sync.WaitGroup
		ran       atomic.Int64
		stop      atomic.Bool
	)

	bystander.Go(func() {
		for ; !stop.Load(); ran.Add(1) {
			runtime.Gosched() // to the global queue
		}
	})

	done := make(chan struct{}, 1)
	w := newWorkers(func(*task) { done <- struct{}{} }, nil)

	for range yields * yieldEvery {
		x := w.task()
		x.add(nil, &handoff.Effect{Kind: handoff.EffectRun})
		w.do(x)
		<-done
	}

	got := ran.Load()

	stop.Store(true)
	bystander.Wait()
	w.wait()

	if got < yields/2 {
		t.Errorf("another goroutine ran %d times in %d turns, want at least %d", got, yields*yieldEvery, yields/2)
	}
}

// idle waits until as many workers wait for work as are kept of those that had some,
// and no more.
func idle(t *testing.T, w *workers) {
	t.Helper()

	for c := range w.pools.All() {
		count := func() (idle, want int) {
			c.mu.Lock()
			defer c.mu.Unlock()

			return len(c.idle), min(int(c.turns), w.keep)
		}

		for deadline := time.Now().Add(10 * time.Second); ; <-time.After(time.Millisecond) {
			n, want := count()
			if n == want {
				break
			}

			if time.Now().After(deadline) {
				t.Fatalf("%d workers of a crew wait for work, want %d", n, want)
			}
		}
	}
}
