package node_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type later struct{ By int64 }

// shakyKind is a counter whose handlers panic after they have changed it, if 13 is to be
// added, and end their goroutine if it is 14.
func shakyKind(panics *atomic.Int64, options ...node.KindOption) node.Kind {
	change := func(c *counter, by int64) sum {
		c.N += by
		if by == 13 {
			panics.Add(1)
			panic("bad luck")
		}

		if by == 14 {
			runtime.Goexit()
		}

		return sum{c.N}
	}

	return node.NewKind(schema.MustDefine[counter]("counter", 1), append(options, retryEvery(time.Second, 1),
		node.On("add", func(_ *node.Turn, c *counter, m add) (sum, error) { return change(c, m.By), nil }),
		node.On("soon", func(t *node.Turn, _ *counter, m later) (struct{}, error) {
			return struct{}{}, t.After("soon", time.Millisecond, add(m))
		}),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum{c.N}, nil }),
	)...)
}

// unhurt has handlers of a counter panic, and checks that the state is as before.
func unhurt(t *testing.T, n *testcluster.Node, process string, want int64) {
	t.Helper()

	for _, by := range []int64{13, 14} {
		_, err := node.Call[sum](t.Context(), n.Node, process, add{By: by})
		takenBack(t, err)

		wantSum(t, n, process, want)
	}
}

// takenBack checks the error of a call whose handler panicked.
func takenBack(t *testing.T, err error) {
	t.Helper()

	if !errors.Is(err, segue.ErrPoisoned) || !strings.Contains(fmt.Sprint(err), "its state is as it was") ||
		strings.Contains(fmt.Sprint(err), "poisoned") {
		t.Errorf("a handler that panics = %v, want %v, and that the state is as it was", err, segue.ErrPoisoned)
	}
}

// A process with or without a mirror survives a handler that panics.
func TestPanicIsTakenBack(t *testing.T) {
	t.Parallel()

	for name, options := range map[string][]node.KindOption{
		"mirror": {node.Mirrors(1)},
		"alone":  nil,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var panics atomic.Int64

				kinds := []node.Kind{shakyKind(&panics, options...)}
				configs := []node.Config{{Kinds: kinds, Shards: 4}, {Kinds: kinds}}

				if name == "alone" {
					configs = configs[:1]
				}

				c := newNodes(t, configs...)
				survives(t, c, &panics, len(configs) > 1)
			})
		})
	}
}

func survives(t *testing.T, c *nodes, panics *atomic.Int64, mirrored bool) {
	t.Helper()

	n := c.Node(0)

	mustCall[sum](t, n, "counter/1", add{By: 5})

	operator := n.Admin()

	c.Await("the counter has its mirror", func() bool {
		s, err := operator.Status(t.Context())

		return err == nil && s.Shards.Mirrored > 0 == mirrored && s.Shards.Unmirrored == 0
	})

	unhurt(t, n, "counter/1", 5)

	for i := range int64(3) {
		wantAdd(t, n, "counter/1", 1, 6+i)
	}

	mustCall[struct{}](t, n, "counter/1", later{By: 13})

	c.Await("the timer has panicked", func() bool { return panics.Load() == 2 })
	unhurt(t, n, "counter/1", 8)

	if n := panics.Load(); n != 3 {
		t.Errorf("%d panics, want 3: the timer has one attempt", n)
	}

	// A turn that was rolled back leaves no cached reply, so a retry runs again.
	for range 2 {
		if _, err := node.CallOnce[sum](t.Context(), n.Node, "retry", "counter/1", add{By: 13}); !errors.Is(err, segue.ErrPoisoned) {
			t.Errorf("a retry = %v, want %v", err, segue.ErrPoisoned)
		}
	}

	if n := panics.Load(); n != 5 {
		t.Errorf("%d panics, want 5: a retry runs again", n)
	}
}

// In a bake the old nodes have the state of a process whose handler panics at the new
// release, whether or not it was written to there.
func TestPanicInABake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{shakyKind(new(atomic.Int64))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 4}, node.Config{Release: "1.0.1", Kinds: kinds})
		operator := c.Node(1).Admin() // the new owner must know that it has a mirror

		for _, process := range []string{"counter/1", "counter/2"} {
			mustCall[sum](t, c.Node(0), process, add{By: 5})
		}

		c.bake(operator, "1.0.1")

		mustCall[sum](t, c.Node(0), "counter/2", add{By: 2})

		unhurt(t, c.Node(0), "counter/1", 5)
		unhurt(t, c.Node(0), "counter/2", 7)

		c.undo(operator)

		wantAdd(t, c.Node(0), "counter/2", 1, 8)
	})
}
