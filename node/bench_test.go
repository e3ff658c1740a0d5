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
	"github.com/segue-cluster/segue/node"
)

// calls shares b.N calls among callers, each of which has a process of its own
// that exists.
func calls(b *testing.B, n *running, callers int, call func(ctx context.Context, process string) error) {
	b.Helper()

	processes := make([]string, callers)
	for i := range processes {
		processes[i] = fmt.Sprintf("counter/%d", i)

		if _, err := node.Call[sum](b.Context(), n.Node, processes[i], add{By: 1}); err != nil {
			b.Fatal(err)
		}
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
				if err := call(b.Context(), process); err != nil {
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

// processorTime returns what this program has used so far. Unlike the time that
// passed, it is little disturbed by other programs.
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
	n := newNodes(b, node.Config{Kinds: []node.Kind{counterKind()}}).list[0]

	for _, callers := range []int{1, 16} {
		b.Run(fmt.Sprintf("call/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, n.add) })
		b.Run(fmt.Sprintf("query/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, n.get) })
	}
}

// BenchmarkNonBlocking is [BenchmarkLocal] for a kind whose turns run on their callers.
func BenchmarkNonBlocking(b *testing.B) {
	n := newNodes(b, node.Config{Kinds: []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.NonBlocking())}}).list[0]

	for _, callers := range []int{1, 16} {
		b.Run(fmt.Sprintf("call/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, n.add) })
		b.Run(fmt.Sprintf("query/callers=%d", callers), func(b *testing.B) { calls(b, n, callers, n.get) })
	}
}

// BenchmarkRemote counts calls of processes of another node, over TLS on
// loopback, both nodes in this program: the second is of a release that nothing
// was rolled out to, so that it owns nothing.
func BenchmarkRemote(b *testing.B) {
	kinds := []node.Kind{counterKind()}
	c := newNodes(b, node.Config{Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})

	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprintf("call/callers=%d", callers), func(b *testing.B) { calls(b, c.list[1], callers, c.list[1].add) })
		b.Run(fmt.Sprintf("query/callers=%d", callers), func(b *testing.B) { calls(b, c.list[1], callers, c.list[1].get) })
	}
}

func (r *running) add(ctx context.Context, process string) error {
	_, err := node.Call[sum](ctx, r.Node, process, add{By: 1})

	return err
}

func (r *running) get(ctx context.Context, process string) error {
	_, err := node.Ask[sum](ctx, r.Node, process, "get", nil)

	return err
}

// BenchmarkIdle tells what a process that does nothing keeps in memory, with its
// state of 8 bytes and its key: first with its last reply and the lane of its
// caller, then when both are forgotten, which is so after some minutes.
func BenchmarkIdle(b *testing.B) {
	n := newNodes(b, node.Config{Kinds: []node.Kind{counterKind()}}).list[0]
	before := heap()

	b.ResetTimer()

	for i := range b.N {
		if err := n.add(b.Context(), fmt.Sprintf("counter/idle-%d", i)); err != nil {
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
	c := newNodes(b, node.Config{Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})

	for i := range b.N {
		if _, err := node.Call[struct{}](b.Context(), c.list[0].Node, fmt.Sprintf("page/%d", i), size{1024}); err != nil {
			b.Fatal(err)
		}
	}

	before := processorTime(b)

	b.ReportAllocs()
	b.ResetTimer()

	if r := rollOut(b.Context(), b, c.list[0], "1.0.1"); r.Ledger.Moved != uint64(b.N) {
		b.Fatalf("%d processes moved, want %d", r.Ledger.Moved, b.N)
	}

	b.StopTimer()
	b.ReportMetric(float64(processorTime(b)-before)/float64(b.N), "cpu-ns/op")
}
