package node_test

import (
	"net/http"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// vase is the state of a kind whose code fails in every way.
type vase struct{ Flowers int64 }

// brokenError panics when it is asked for its text, as every error does that
// reads a field and is returned as a nil pointer.
type brokenError struct{ text string }

func (e *brokenError) Error() string { return e.text }

func vaseKind() node.Kind {
	return node.NewKind(schema.MustDefine[vase]("vase", 1),
		node.Init(func(key string) vase {
			if key == "broken" || key == "" {
				panic("shards everywhere")
			}

			return vase{}
		}),
		node.On("add", func(_ *node.Turn, v *vase, m add) (sum, error) { v.Flowers += m.By; return sum{v.Flowers}, nil }),
		node.On("drop", func(_ *node.Turn, v *vase, _ struct{}) (sum, error) {
			v.Flowers++

			var err *brokenError

			return sum{}, err
		}),
		node.On("leave", func(_ *node.Turn, v *vase, _ struct{}) (sum, error) {
			v.Flowers++
			runtime.Goexit()

			return sum{}, nil
		}),
		node.Query("glance", func(*node.Turn, *vase, struct{}) (sum, error) { runtime.Goexit(); return sum{}, nil }),
		node.Query("smell", func(_ *node.Turn, v *vase, m add) (sum, error) { return sum{v.Flowers / m.By}, nil }),
		node.Query("count", func(_ *node.Turn, v *vase, _ struct{}) (sum, error) { return sum{v.Flowers}, nil }),
	)
}

// Code of the service that panics costs one call, not the node.
func TestPanicsEndNoNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind(), vaseKind()}})
		n, ctx := c.Node(0), c.ctx

		for range 2 { // it is as if it had never been called
			_, err := node.Call[sum](ctx, n.Node, "vase/broken", add{By: 1})
			fails(t, err, segue.ErrPoisoned, "vase/broken: Init panicked: shards everywhere")
			refusedAt(ctx, t, n, "vase/broken/count", http.StatusNotFound, segue.ErrNotFound, "vase/broken does not exist")
		}

		if !n.Log.Has("level=ERROR", "panic in a kind's Init", "process=vase/broken", "shards everywhere", "stack=") {
			t.Error("the panic is not in the log with its stack")
		}

		_, err := n.Admin().ResetProcess(ctx, "vase/broken")
		says(t, err, "vase/broken: Init panicked: shards everywhere")

		wantAdd(t, n, "vase/1", 1, 1)

		_, err = node.Ask[sum](ctx, n.Node, "vase/1", "drop", nil)
		fails(t, err, segue.ErrHandler)

		if got, err := node.Ask[sum](ctx, n.Node, "vase/1", "count", nil); err != nil || got.N != 1 {
			t.Errorf("vase/1 = %v, %v, want that the change is undone", got, err)
		}

		c.goesOn()
	})
}

// A query changes nothing, so that there is nothing to mistrust when it panics.
func TestQueryThatPanicsKeepsState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{vaseKind()}})
		n, ctx := c.Node(0), c.ctx

		mustCall[sum](t, n, "vase/1", add{By: 3})

		_, err := node.Ask[sum](ctx, n.Node, "vase/1", "smell", add{})
		fails(t, err, segue.ErrPoisoned, `vase/1: the handler of "smell" panicked: runtime error: integer divide by zero; its state is as it was`)

		wantAdd(t, n, "vase/1", 1, 4)
	})
}

// A handler that ends its goroutine, as testing.T.FailNow does, is treated as if it had panicked.
func TestGoexitIsAPanic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind(), vaseKind()}})
		n, ctx := c.Node(0), c.ctx

		mustCall[sum](t, n, "vase/1", add{By: 3})

		_, err := node.Ask[sum](ctx, n.Node, "vase/1", "glance", nil)
		says(t, err, `the handler of "glance" called runtime.Goexit; its state is as it was`)

		wantAdd(t, n, "vase/1", 1, 4)

		for _, key := range []string{"vase/1", "vase/2"} {
			_, err = node.Ask[sum](ctx, n.Node, key, "leave", nil)
			fails(t, err, segue.ErrPoisoned, `the handler of "leave" called runtime.Goexit`)
		}

		wantAdd(t, n, "vase/1", 1, 5)
		refusedAt(ctx, t, n, "vase/2/count", http.StatusNotFound, segue.ErrNotFound, "vase/2 does not exist")
		c.goesOn()
	})
}
