package node_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/node"
)

type tear struct{ Page uint64 }

// tearing is a handler of albums that panics in the middle of its change.
func tearing() node.KindOption {
	return node.On("tear", func(_ *node.Turn, a *album, m tear) (struct{}, error) {
		a.Writes++
		a.Pages.Delete(m.Page)
		a.Pages.Set(1<<40, page{Writes: 100})
		panic("it is torn")
	})
}

// A large state comes back as a small one does. So it does in a bake, whose mirror goes on
// with what turns change.
func TestPanicOfLargeProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const (
			process = "album/1"
			pages   = 600
		)

		kinds := []node.Kind{albumKind(tearing())}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 4}, node.Config{Kinds: kinds, Release: "1.0.1"})
		operator := c.Node(0).Admin()

		fillAlbum(t, c.Node(0), process, pages)

		want := contentsOf(t, c.Node(0), process)

		check := func(when string) {
			t.Helper()

			for i := range uint64(3) {
				_, err := node.Call[struct{}](c.ctx, c.Node(0).Node, process, tear{Page: i})
				takenBack(t, err)

				mustCall[int64](t, c.Node(0), process, jot{Page: i})

				want.Writes++
				want.All++
			}

			if got := contentsOf(t, c.Node(0), process); got != want {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}

		check("before the rollout")

		c.bake(operator, "1.0.1")
		check("in the bake")

		c.undo(operator)
		check("after the undo")
	})
}

// A process that came from another node survives if its first handler there panics.
func TestPanicAfterAMove(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{shakyKind(new(atomic.Int64))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 4}, node.Config{Release: "1.0.1", Kinds: kinds})

		mustCall[sum](t, c.Node(0), "counter/1", add{By: 5})

		if r := c.rollOut(c.Node(0), "1.0.1"); r.Ledger.Moved != 1 {
			t.Fatalf("%d processes moved, want 1", r.Ledger.Moved)
		}

		unhurt(t, c.Node(0), "counter/1", 5)
	})
}
