package node_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// calls shares b.N calls among callers, each of which has a process of its own
// that exists.
func calls(b *testing.B, n *testcluster.Node, callers int, call func(ctx context.Context, n *testcluster.Node, process string) error) {
	b.Helper()

	processes := make([]string, callers)
	for i := range processes {
		processes[i] = fmt.Sprintf("counter/%d", i)

		mustCall[sum](b, n, processes[i], add{By: 1})
	}

	var (
		wg   sync.WaitGroup
		left atomic.Int64
	)

	left.Store(int64(b.N))
	b.ReportAllocs()

	before := processorTime(b)

	b.ResetTimer()

	for _, process := range processes {
		wg.Go(func() {
			for left.Add(-1) >= 0 {
				if err := call(b.Context(), n, process); err != nil {
					b.Errorf("call of %s: %v", process, err)

					return
				}
			}
		})
	}

	wg.Wait()
	b.StopTimer()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
	b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
}

// processorTime returns the CPU time that this program has used. Other programs disturb it less than elapsed time.
func processorTime(b *testing.B) time.Duration {
	b.Helper()

	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}

	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkLocal counts calls of processes of the same node, and queries.
func BenchmarkLocal(b *testing.B) {
	n := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{counterKind()}}).Node(0)

	for _, callers := range []int{1, 16} {
		b.Run(fmt.Sprintf("call/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, increment) })
		b.Run(fmt.Sprintf("query/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, query) })
	}
}

// BenchmarkNonBlocking is [BenchmarkLocal] for a kind whose turns run on their callers.
func BenchmarkNonBlocking(b *testing.B) {
	n := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.NonBlocking())}}).Node(0)

	for _, callers := range []int{1, 16} {
		b.Run(fmt.Sprintf("call/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, increment) })
		b.Run(fmt.Sprintf("query/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, query) })
	}
}

// BenchmarkRemote counts calls of processes of another node, over TLS on
// loopback, both nodes in this program: the second is of a release that nothing
// was rolled out to, so that it owns nothing.
func BenchmarkRemote(b *testing.B) {
	kinds := []node.Kind{counterKind()}
	c := newLoopbackNodes(b, node.Config{Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})

	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprintf("call/callers=%d", callers), func(b *testing.B) { calls(b, c.Node(1), callers, increment) })
		b.Run(fmt.Sprintf("query/callers=%d", callers), func(b *testing.B) { calls(b, c.Node(1), callers, query) })
	}
}

// BenchmarkIdle measures the memory of an idle process with its key and 8 bytes of state: first with its cached
// reply and its caller's session, then after both have expired.
func BenchmarkIdle(b *testing.B) {
	n := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{counterKind()}}).Node(0)
	before := heap()

	b.ResetTimer()

	for i := range b.N {
		if err := increment(b.Context(), n, fmt.Sprintf("counter/idle-%d", i)); err != nil {
			b.Fatal(err)
		}
	}

	b.StopTimer()

	each := func() float64 { return (float64(heap()) - float64(before)) / float64(b.N) }
	b.ReportMetric(each(), "bytes/process")
	node.Rest(n.Node)
	b.ReportMetric(each(), "bytes/resting")
}

// BenchmarkHandoff moves processes with a state of 1 KiB to the node of another
// release, over TLS on loopback, both nodes in this program, without calls.
func BenchmarkHandoff(b *testing.B) {
	kinds := []node.Kind{node.NewKind(schema.MustDefine[text]("page", 1),
		node.On("fill", func(_ *node.Turn, p *text, m size) (struct{}, error) {
			p.Text = strings.Repeat("x", int(m.Bytes))

			return struct{}{}, nil
		}))}
	c := newLoopbackNodes(b, node.Config{Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})

	for i := range b.N {
		mustCall[struct{}](b, c.Node(0), fmt.Sprintf("page/%d", i), size{1024})
	}

	before := processorTime(b)

	b.ReportAllocs()
	b.ResetTimer()

	if r := c.rollOut(c.Node(0), "1.0.1"); r.Ledger.Moved != uint64(b.N) {
		b.Fatalf("%d processes moved, want %d", r.Ledger.Moved, b.N)
	}

	b.StopTimer()
	b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
}
