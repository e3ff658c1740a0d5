package percpu_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue/internal/base/percpu"
)

// The sum over all copies includes every update.
func TestValues(t *testing.T) {
	t.Parallel()

	const workers, each = 8, 10_000

	v := percpu.New[atomic.Uint64]()

	var wg sync.WaitGroup

	for range workers {
		wg.Go(func() {
			for i := range each {
				v.Mine().Add(1)

				if i%1000 == 0 {
					runtime.GC() // processors lose their copies
				}
			}
		})
	}

	wg.Wait()

	sum := uint64(0)
	for n := range v.All() {
		sum += n.Load()
	}

	if sum != workers*each {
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
