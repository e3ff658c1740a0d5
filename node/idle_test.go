package node_test

import (
	"fmt"
	"runtime"
	"sync"
	"testing"

	"github.com/segue-cluster/segue/node"
)

// idleProcesses: one that does nothing has no goroutine and costs little
// memory: its state, its last reply, and the lane by which it was called; after
// some minutes only the first of these. Nothing else may run in the program.
func idleProcesses(t *testing.T, c *nodes) {
	t.Helper()

	// On several processors, the heap varies by up to 60 kB between runs, which is more than the margin below.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	ctx, n := c.ctx, c.Node(0)

	const (
		processes = 10_000
		callers   = 8
		most      = 4096 // bytes of a process
		resting   = 310  // when its last reply is forgotten: 250 beside its state, its name and what else the node needs
		slack     = 50   // goroutines of connections, timers and the garbage collector
	)

	call := func(i int) {
		if _, err := node.Call[sum](ctx, n.Node, fmt.Sprintf("counter/idle-%d", i), add{By: 1}); err != nil {
			t.Errorf("call %d: %v", i, err)
		}
	}

	call(0) // once everything that one needs is there

	goroutines, before := runtime.NumGoroutine(), heap()

	var wg sync.WaitGroup

	for caller := range callers {
		wg.Go(func() {
			for i := 1 + caller; i < processes; i += callers {
				call(i)
			}
		})
	}

	wg.Wait()
	c.Await(fmt.Sprintf("no more than %d goroutines, with %d before", goroutines+slack, goroutines), func() bool {
		return runtime.NumGoroutine() <= goroutines+slack
	})

	each := func() float64 { return (float64(heap()) - float64(before)) / processes }

	called := each()
	node.Rest(n.Node)

	rested := each()
	t.Logf("%d idle processes: %d goroutines, %d before; %.0f bytes for each, %.0f after some minutes",
		processes, runtime.NumGoroutine(), goroutines, called, rested)

	if called > most || rested > resting || rested < 0 {
		t.Errorf("an idle process takes %.0f bytes and %.0f after some minutes, want 0 to %d and %d", called, rested, most, resting)
	}

	for _, i := range []int{0, 1, processes - 1} { // they are there
		wantSum(t, n, fmt.Sprintf("counter/idle-%d", i), 1)
	}
}

// heap returns the bytes in use after a collection.
func heap() uint64 {
	runtime.GC()
	runtime.GC() // the contents of a sync.Pool survive the first collection

	var m runtime.MemStats

	runtime.ReadMemStats(&m)

	return m.HeapAlloc
}
