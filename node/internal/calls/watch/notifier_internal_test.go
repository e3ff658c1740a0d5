package watch

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/calls/router"
)

// Notices that arrive while a request is in flight are sent in one batch. An unreachable node delays no other
// node.
func TestNotifier(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := segue.NodeID{1}
		away := segue.NodeID{2}
		old := segue.NodeID{3}

		var (
			mu    sync.Mutex // guards the fields below
			told  = map[segue.NodeID][]int{}
			tries int
			all   []uint64
		)

		h := newNotifier(func(_ context.Context, to segue.NodeID, list []notice) error {
			if to == slow {
				time.Sleep(time.Second)
			}

			mu.Lock()
			defer mu.Unlock()

			switch to {
			case away:
				tries++

				return fmt.Errorf("it is away: %w", segue.ErrRetry)
			case old:
				told[to] = append(told[to], len(list))

				return segue.ErrUnsupported
			}

			told[to] = append(told[to], len(list))
			for _, x := range list {
				all = append(all, x.Version)
			}

			return nil
		})

		ctx, cancel := context.WithCancel(t.Context())

		var wg sync.WaitGroup

		wg.Go(func() { h.run(ctx) })

		for _, to := range []segue.NodeID{away, old, slow} {
			h.enqueue(to, notice{Version: 0})
		}

		synctest.Wait()

		for i := range uint64(maxBatch + 500) {
			h.enqueue(slow, notice{Version: i + 1})
		}

		time.Sleep(notifyTimeout + time.Second)
		cancel()

		wg.Wait()

		if want := []int{1, maxBatch, 500}; !slices.Equal(told[slow], want) || !slices.IsSorted(all) {
			t.Errorf("messages had %v pieces of news, want %v in their order", told[slow], want)
		}

		if !slices.Equal(told[old], []int{1}) {
			t.Errorf("a node that knows no news was told %v times", told[old])
		}

		if most := int(notifyTimeout/router.MaxBackoff) + 1; tries < 2 || tries > most || len(h.due)+len(h.busy) > 0 {
			t.Errorf("a node that is away was told %d times, want 2 to %d; %d are left", tries, most, len(h.due)+len(h.busy))
		}
	})
}

// Nothing is kept for nodes that do not ask again.
func TestWatchedForgets(t *testing.T) {
	t.Parallel()

	var told []notice

	w := newChanges(4, func(_ segue.NodeID, x notice) { told = append(told, x) })
	a, b := segue.Address{Kind: "page", Key: "a"}, segue.Address{Kind: "page", Key: "b"}
	now := time.Now()

	w.subscribe(a, segue.NodeID{1}, now.Add(time.Second))
	w.subscribe(b, segue.NodeID{1}, now.Add(3*time.Second))

	waits := w.await(a)

	w.Sweep(now.Add(2 * time.Second))
	w.Moved(segue.ShardOf(b, 4)) // this node may just have become its owner
	w.Changed(a, 7)
	w.Changed(b, 8)
	w.Changed(b, 9)

	if want := []notice{{Kind: "page", Key: "b", Version: 8}}; !slices.Equal(told, want) {
		t.Errorf("other nodes were told %v, want %v", told, want)
	}

	<-waits.over
	if waits.version != 7 || !waits.known {
		t.Errorf("who waits here was told of version %d", waits.version)
	}

	w.leave(a, waits)
	w.leave(b, w.await(b))

	if n := w.Count.Load(); n != 0 {
		t.Errorf("%d changes are waited for by nobody", n)
	}
}
