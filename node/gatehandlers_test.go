package node_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	wind    struct{}
	tock    struct{}
	forward struct{}
	seldom  struct{}
)

// brokenCounter returns a kind of which one part always fails, or none.
func brokenCounter(part string) node.Kind {
	result := func(name string) error {
		if name == part {
			return errors.New("broken " + name)
		}

		return nil
	}

	return counterWith(schema.MustDefine[counter]("counter", 1),
		node.On("wind", func(t *node.Turn, _ *counter, _ wind) (struct{}, error) {
			return struct{}{}, t.Every("tock", 4*time.Second, tock{})
		}),
		node.On("tock", func(t *node.Turn, _ *counter, _ tock) (struct{}, error) {
			return struct{}{}, errors.Join(result("timer"), t.Send("counter/"+t.Key(), forward{}))
		}),
		node.On("forward", func(*node.Turn, *counter, forward) (struct{}, error) { return struct{}{}, result("message") }),
		node.On("seldom", func(*node.Turn, *counter, seldom) (struct{}, error) { return struct{}{}, result("call") }),
		node.OnActivate(func(context.Context, string, *counter) (func(node.Reason), error) { return nil, result("activation") }),
	)
}

func TestErrorsGateNamesTheHandler(t *testing.T) {
	t.Parallel()

	for part, name := range map[string]string{
		"timer": "counter.tock", "message": "counter.forward", "call": "counter.seldom", "activation": "counter (activation)", "nothing": "",
	} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const processes = 20

				c := newNodes(t, node.Config{Shards: 8, Kinds: []node.Kind{brokenCounter("")}},
					node.Config{Release: "1.0.1", Kinds: []node.Kind{brokenCounter(part)}})
				n := c.Node(0)

				for i := range processes {
					mustCall[struct{}](t, n, counterOf(i), wind{})
				}

				stop := c.repeat(1, 300*time.Millisecond, func(i int) { _, _ = node.Call[struct{}](c.ctx, n.Node, counterOf(i%processes), seldom{}) })
				defer stop()

				r := c.follow(n, admin.StartRequest{To: "1.0.1", Stages: []int{50, 100}, StageMS: 15_000, Gates: []string{"errors"}})

				switch {
				case name == "" && r.Phase != admin.Completed:
					t.Errorf("the rollout is %s (%s), want it completed", r.Phase, r.Message)
				case name != "" && (r.Phase != admin.RolledBack || lacks(r.Message, []string{name + " failed in", `"broken ` + part + `"`})):
					t.Errorf("the rollout is %s (%s), want it rolled back for %s", r.Phase, r.Message, name)
				}
			})
		})
	}
}
