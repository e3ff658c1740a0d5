package node_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node"
)

// BenchmarkLarge moves a process there and back again while one caller writes to it
// all the time, and tells how long it paused: from its freeze until it ran at the
// other node, and the longest that the caller waited. Both nodes are in this program.
func BenchmarkLarge(b *testing.B) {
	for _, pages := range []uint64{1, 4 << 10, 32_000, 128_000} { // of 4 KiB
		b.Run(fmt.Sprintf("MiB=%d", pages*4096>>20), func(b *testing.B) { benchmarkLarge(b, pages) })
	}
}

func benchmarkLarge(b *testing.B, pages uint64) {
	b.Helper()

	const process = "album/1"

	var (
		mu     sync.Mutex // guards the field below
		pauses []time.Duration
	)

	cfg := node.Config{
		Kinds: []node.Kind{albumKind()}, Shards: 1, HandoffTimeout: 5 * time.Minute, DrainTimeout: 5*time.Minute + 1,
		Trace: handoff.Trace{Flipped: func(d time.Duration, _ int) {
			mu.Lock()
			defer mu.Unlock()

			pauses = append(pauses, d)
		}},
	}
	next := cfg
	next.Release = "1.0.1"
	c := newLoopbackNodes(b, cfg, next)
	fillAlbum(b, c.Node(0), process, pages)

	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()

	var (
		wg      sync.WaitGroup
		longest time.Duration
	)

	wg.Go(func() {
		for i := uint64(0); ctx.Err() == nil; i++ {
			began := time.Now()

			if _, err := node.Call[int64](b.Context(), c.Node(0).Node, process, jot{Page: i * 31 % pages}); err != nil {
				b.Error(err)
			}

			longest = max(longest, time.Since(began))

			select {
			case <-time.After(time.Millisecond):
			case <-ctx.Done():
			}
		}
	})

	before := heap()
	peak := before

	b.ResetTimer()

	for i := range b.N {
		c.rollOut(c.Node(0), []string{"1.0.1", "1.0.0"}[i%2])
	}

	b.StopTimer()
	cancel()
	wg.Wait()

	peak = max(peak, heap())
	slices.Sort(pauses)
	b.ReportMetric(float64(pauses[len(pauses)/2].Microseconds()), "µs-pause-p50")
	b.ReportMetric(float64(pauses[len(pauses)-1].Microseconds()), "µs-pause-max")
	b.ReportMetric(float64(longest.Microseconds()), "µs-call-max")
	b.ReportMetric(float64(pages*4096)*float64(b.N)/b.Elapsed().Seconds()/1e6, "MB/s")
	runtime.KeepAlive(peak)
}
