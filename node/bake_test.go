package node_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// crack breaks a brittle counter.
type crack struct{ Deep bool }

func brittleKind() node.Kind {
	return node.NewKind(schema.MustDefine[counter]("brittle", 1),
		node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) { c.N += m.By; return sum(*c), nil }),
		node.On("break", func(_ *node.Turn, c *counter, _ crack) (sum, error) { c.N = -1; panic("broken") }),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
	)
}

// In a bake everybody keeps calling: an undo brings everything back without a
// byte of state, and with every write of the bake. What a panic has broken there is
// whole again. In the next bake an old node
// leaves, and the rollout is finalized before its time.
func TestBake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind(), brittleKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 64}, node.Config{Kinds: kinds},
			node.Config{Kinds: kinds, Release: "1.0.1"}, node.Config{Kinds: kinds, Release: "1.0.1"})
		operator := c.Node(3).Admin()
		l := c.startLoad(c.Nodes(), 200)

		intact := func(r admin.Rollout) admin.Rollout {
			t.Helper()

			if r.Ledger.Lost != 0 || len(r.Ledger.Held) != 0 {
				t.Errorf("rollout %d to %s: %+v", r.Revision, r.To, r.Ledger)
			}

			return r
		}

		r := intact(c.bake(operator, "1.0.1"))

		if n, all := c.mirrored(); n != all {
			t.Errorf("%d of %d shards have a mirror", n, all)
		}

		const brittle = "brittle/1"

		mustCall[sum](t, c.Node(0), brittle, add{By: 3})

		if _, err := node.Call[sum](c.ctx, c.Node(0).Node, brittle, crack{}); !errors.Is(err, segue.ErrPoisoned) {
			t.Errorf("a call that panics = %v, want %v", err, segue.ErrPoisoned)
		}

		back := intact(c.undo(operator))

		wantSum(t, c.Node(0), brittle, 3)

		if back.Undoes != r.Revision || back.Ledger.Moved < r.Ledger.Moved || back.Ledger.Bytes != 0 {
			t.Errorf("the undo moved %d processes and %d bytes, the rollout %d processes; want no bytes",
				back.Ledger.Moved, back.Ledger.Bytes, r.Ledger.Moved)
		}

		r = intact(c.bake(operator, "1.0.1"))

		l.stop()
		c.MustStop(c.Node(1))
		l.start(c.Nodes())
		c.Advance(100 * time.Millisecond)
		l.stop()
		intact(c.finalize(operator, r))

		if n, _ := c.mirrored(); n != 0 {
			t.Errorf("%d shards have a mirror after the bake", n)
		}

		l.check()
	})
}

// mirrored counts the shards that have a mirror, and all.
func (c *nodes) mirrored() (n, all int) {
	c.tb.Helper()

	list, err := c.Node(0).Admin().Owners(c.ctx, admin.OwnerFilter{})
	if err != nil {
		c.tb.Fatal(err)
	}

	for _, o := range list {
		if o.Mirror != "" {
			n++
		}
	}

	return n, len(list)
}
