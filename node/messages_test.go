package node_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// The next release's versions of [add] and [sum].
type (
	addOf struct {
		By   int64
		Unit string
	}
	sumOf struct {
		N    int64
		Unit string
	}
	spot struct{ Release string }
)

// countersOf is the kind of a counter in release 1.0.0 or the one after it, in which
// its message and the reply to it have another version.
func countersOf(release string) node.Kind {
	state := schema.MustDefine[counter]("counter", 1)
	where := node.Query("where", func(*node.Turn, *counter, struct{}) (spot, error) { return spot{release}, nil })

	if release == "1.0.0" {
		return counterWith(state, where)
	}

	step := schema.Lens(1, "Amounts get a unit.", schema.Add("Unit", "points"))

	return node.NewKind(state, where,
		node.On("add", func(_ *node.Turn, c *counter, m addOf) (sumOf, error) {
			c.N += m.By

			return sumOf{c.N, m.Unit}, nil
		}, node.MessageSteps(step), node.ReplySteps(step)),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
	)
}

// addThrough adds one to a counter, in the words of the release that a node has.
func addThrough(ctx context.Context, n *node.Node, release, address string) (int64, error) {
	if release == "1.0.0" {
		s, err := node.Call[sum](ctx, n, address, add{By: 1})

		return s.N, err
	}

	s, err := node.Call[sumOf](ctx, n, address, addOf{By: 1, Unit: "points"})
	if err == nil && s.Unit != "points" {
		err = fmt.Errorf("the reply is %+v, want the unit", s)
	}

	return s.N, err
}

// While a shard moves between releases of which one has another version of a
// message, every node can call what has left already: the owner passes requests on
// that it got in its own version.
func TestCallsOfTwoVersionsWhileAShardMoves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entered, open := make(chan struct{}), make(chan struct{})
		releases := []string{"1.0.0", "1.0.0", "1.1.0", "1.1.0"}

		var configs []node.Config
		for _, r := range releases {
			configs = append(configs, node.Config{Release: r, Shards: 1, Kinds: []node.Kind{countersOf(r), gateKind(entered, open)}})
		}

		c := newNodes(t, configs...)

		const processes = 4

		want := int64(0)
		everywhere := func(when string) {
			t.Helper()

			for i, n := range c.Nodes() {
				want++

				for p := range processes {
					if got, err := addThrough(c.ctx, n.Node, releases[i], counterOf(p)); err != nil || got != want {
						t.Errorf("%s, %s through a node of %s = %d, %v, want %d", when, counterOf(p), releases[i], got, err, want)
					}
				}
			}
		}

		everywhere("before")

		for _, to := range []string{"1.1.0", "1.0.0"} {
			held := make(chan error, 1)

			go func() {
				_, err := node.Ask[sum](c.ctx, c.Node(0).Node, "gate/held", "pass", nil)
				held <- err
			}()

			<-entered // its process cannot leave, so the shard stays on its way

			operator := c.Node(0).Admin()

			r := c.begin(operator, admin.StartRequest{To: to, Stages: []int{100}})

			for p := range processes {
				c.Await(counterOf(p)+" runs in release "+to, func() bool {
					at, err := node.Ask[spot](c.ctx, c.Node(0).Node, counterOf(p), "where", nil)

					return err == nil && at.Release == to
				})
			}

			everywhere("on the way to " + to)

			open <- struct{}{}

			if err := <-held; err != nil {
				t.Errorf("the call that held the shard: %v", err)
			}

			r = c.awaitRollout(operator, r, ended)
			if r.Phase != admin.Completed {
				t.Errorf("the rollout to %s is %s, want %s", to, r.Phase, admin.Completed)
			}

			everywhere("in " + to)
		}
	})
}
