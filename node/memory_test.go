//go:build scenarios

package node_test

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

// A ledger is a state of many small entries.
type ledger struct{ Accounts section.Map[uint64, account] }

type account struct{ Cents, Writes int64 }

func ledgerKind() node.Kind {
	return node.NewKind(schema.MustDefine[ledger]("ledger", 1),
		node.On("open", func(_ *node.Turn, l *ledger, m fill) (struct{}, error) {
			for i := range m.N {
				l.Accounts.Set(m.From+i, account{Cents: int64(m.From + i)})
			}

			return struct{}{}, nil
		}),
	)
}

// live returns the bytes that are reachable now.
func live() int64 {
	runtime.GC()

	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)

	return int64(s[0].Value.Uint64())
}

// A mirror keeps its processes, and little of how they got there.
func TestMemoryOfAMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := node.Config{Kinds: []node.Kind{albumKind(node.Mirrors(1))}, Shards: 4}
		c := newNodes(t, cfg, cfg)

		const processes, writes = 96, 60 // of 16 KiB each

		write := func(i int) {
			if _, err := node.Call[struct{}](c.ctx, c.Node(0).Node, fmt.Sprint("album/", i), fill{N: 1, Size: 16 << 10}); err != nil {
				t.Error(err)
			}
		}

		for i := range processes {
			write(i)
		}

		c.Await("all shards have mirrors", func() bool {
			list, err := c.Node(0).Admin().Owners(c.ctx, admin.OwnerFilter{})

			return err == nil && !slices.ContainsFunc(list, func(o admin.Owner) bool { return o.Mirror == "" })
		})

		before := live()

		var wg sync.WaitGroup
		for i := range processes {
			wg.Go(func() {
				for range writes {
					write(i)
				}
			})
		}

		wg.Wait()

		grown := live() - before
		t.Logf("%d MiB more after %d MiB of changes", grown>>20, processes*writes*16>>10)

		if grown > 32<<20 {
			t.Errorf("%d MiB are kept of the changes of %d processes with 16 KiB each", grown>>20, processes)
		}
	})
}

// Sessions need little memory beyond the moved states, on both nodes together, because the data in flight is
// bounded. The test is not parallel, since the memory of other tests would count.
func TestMemoryOfSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 48 << 20

		cfg := node.Config{
			Kinds: []node.Kind{articleKind(), albumKind(), ledgerKind()}, Shards: 16, HandoffTimeout: time.Minute, DrainTimeout: time.Minute + 1,
		}
		next := cfg
		next.Release = "1.0.1"

		c := newNodes(t, cfg, next)

		runtime.GC() // frees what earlier tests left in pools

		empty := live()

		fillAlbum(t, c.Node(0), "album/1", 12<<10)

		for i := range uint64(50) {
			mustCall[struct{}](t, c.Node(0), "ledger/1", fill{From: i * 10_000, N: 10_000})
		}

		for i := range 2000 {
			mustCall[sum](t, c.Node(0), fmt.Sprint("article/", i), sum{16 << 10})
		}

		state := live() - empty
		peak := peakOf(func() {
			if r := c.follow(c.Node(0), admin.StartRequest{To: "1.0.1", Stages: []int{100}}); r.Ledger.Moved != 2002 {
				t.Errorf("the ledger is %+v, want 2002 processes moved", r.Ledger)
			}
		}) - empty

		t.Logf("%d MiB of state, %d MiB more than at both ends", state>>20, (peak-2*state)>>20)

		if state < 64<<20 || peak > 2*state+most {
			t.Errorf("up to %d MiB while %d MiB of state moved, want at most %d", peak>>20, state>>20, (2*state+most)>>20)
		}
	})
}

// peakOf returns the most that was reachable while f ran.
func peakOf(f func()) int64 {
	var (
		wg   sync.WaitGroup
		peak int64
	)

	ctx, cancel := context.WithCancel(context.Background())

	wg.Go(func() {
		for look := time.NewTicker(250 * time.Millisecond); ctx.Err() == nil; <-look.C { // each look costs a collection
			peak = max(peak, live())
		}
	})

	f()
	cancel()
	wg.Wait()

	return peak
}
