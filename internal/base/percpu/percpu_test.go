package percpu_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue/internal/base/percpu"
)

// count has each worker add to its processor's copy, and returns the sum over all copies.
func count(v *percpu.Values[atomic.Uint64], workers, each int) (sum uint64) {
	var wg sync.WaitGroup

	for range workers {
		wg.Go(func() {
			for i := range each {
				v.Mine().Add(1)

				if i%1000 == 0 {
					runtime.Gosched()
				}
			}
		})
	}

	wg.Wait()

	for n := range v.All() {
		sum += n.Load()
	}

	return sum
}

// The sum over all copies includes every update.
func TestValues(t *testing.T) {
	t.Parallel()

	const workers, each = 8, 10_000

	if sum := count(percpu.New[atomic.Uint64](), workers, each); sum != workers*each {
		t.Errorf("the copies have %d, want %d", sum, workers*each)
	}
}

// A processor that changed its copy could take that of another, and both would be slow from then on.
func TestIdleProcessorKeepsItsCopy(t *testing.T) {
	v := percpu.New[atomic.Uint64]()

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	first := v.Mine()

	runtime.GC()
	runtime.GC()

	if v.Mine() != first {
		t.Error("the only processor has another copy after two garbage collections")
	}
}

// The runtime raises GOMAXPROCS when a container's CPU limit rises.
func TestAddedProcessorsShareCopies(t *testing.T) {
	const workers, each = 8, 100_000

	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	v := percpu.New[atomic.Uint64]()
	runtime.GOMAXPROCS(workers)

	if sum := count(v, workers, each); sum != workers*each {
		t.Errorf("the copies have %d, want %d", sum, workers*each)
	}
}

// BenchmarkAdd compares a shared counter with per-processor counters.
func BenchmarkAdd(b *testing.B) {
	b.Run("shared", func(b *testing.B) {
		var n atomic.Uint64

		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				n.Add(1)
			}
		})
	})

	b.Run("own", func(b *testing.B) {
		v := percpu.New[atomic.Uint64]()

		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				v.Mine().Add(1)
			}
		})
	})
}
