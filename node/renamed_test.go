package node_test

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// addLater makes a counter send itself an [add] after a delay.
type addLater struct{ After time.Duration }

// counterNaming returns a counter whose handler of [add] has the given name.
func counterNaming(name string, options ...node.MessageOption) node.Kind {
	return node.NewKind(schema.MustDefine[counter]("counter", 1),
		node.On(name, func(_ *node.Turn, c *counter, m add) (sum, error) {
			c.N += m.By

			return sum{c.N}, nil
		}, options...),
		node.On("later", func(t *node.Turn, _ *counter, m addLater) (struct{}, error) {
			if m.After == 0 {
				return struct{}{}, t.Send("counter/"+t.Key(), add{By: 1})
			}

			return struct{}{}, t.After("later", m.After, add{By: 1})
		}),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
	)
}

func TestRenamedHandler(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 4, Kinds: []node.Kind{counterNaming("add")}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{counterNaming("increase", node.RenamedFrom("add", "raise"))}})
		old := c.Node(0)
		next := c.Node(1)
		want := int64(0)

		for _, release := range []string{"1.0.1", "1.0.0"} {
			mustCall[struct{}](t, old, "counter/a", addLater{After: 10 * time.Second})
			c.moveAll(old, release)
			mustCall[struct{}](t, next, "counter/a", addLater{})
			c.Advance(10 * time.Second)

			want += 2

			for _, name := range []string{"add", "raise", "increase"} {
				want++
				if status, body := send(c.ctx, t, next, "counter/a/"+name, "", `{"By":1}`); status != http.StatusOK || body != fmt.Sprintf(`{"N":%d}`, want) {
					t.Errorf("%s at release %s: %d %s, want %d", name, release, status, body, want)
				}

				if got, err := node.Ask[sum](c.ctx, next.Node, "counter/a", name, add{}); err != nil || got.N != want {
					t.Errorf("Ask(%s) at release %s = %v, %v, want %d", name, release, got, err, want)
				}
			}
		}
	})
}

// addUnlessDry is the version of [add] with a field that must not be ignored.
type addUnlessDry struct {
	By     int64
	DryRun bool
	Note   string
}

func dryRunCounter(options ...node.MessageOption) node.Kind {
	return node.NewKind(schema.MustDefine[counter]("counter", 1),
		node.On("add", func(_ *node.Turn, c *counter, m addUnlessDry) (sum, error) {
			if !m.DryRun {
				c.N += m.By
			}

			return sum{c.N}, nil
		}, options...),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (sum, error) { return sum(*c), nil }),
	)
}

func dryRunStep() node.MessageOption {
	return node.MessageSteps(schema.Lens(1, "Additions can be tried.", schema.Add("DryRun", false), schema.Add("Note", "")))
}

func TestMustUnderstand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 4, Kinds: []node.Kind{counterKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{dryRunCounter(dryRunStep(), node.MustUnderstand("DryRun"))}})
		next := c.Node(1)

		mustCall[sum](t, next, "counter/a", addUnlessDry{By: 1, Note: "may be dropped"})

		_, err := node.Call[sum](c.ctx, next.Node, "counter/a", addUnlessDry{By: 1, DryRun: true})
		fails(t, err, segue.ErrNotYetServed, "field DryRun would be lost")

		if status, body := send(c.ctx, t, next, "counter/a/add", "", `{"By":1,"DryRun":true}`); lacks(body, []string{"not_yet_served"}) {
			t.Errorf("a dry run through the gateway: %d %s", status, body)
		}

		c.moveAll(next, "1.0.1")
		mustCall[sum](t, next, "counter/a", addUnlessDry{By: 1, DryRun: true})
		wantSum(t, next, "counter/a", 1)
	})
}

func TestInvalidMessageOptions(t *testing.T) {
	t.Parallel()

	fromNothing := node.MessageSteps(schema.Lens(1, "It gets fields.", schema.Add("By", int64(0)), schema.Add("DryRun", false), schema.Add("Note", "")))

	for want, kind := range map[string]node.Kind{
		`the name "add" is used twice`:    counterNaming("add", node.RenamedFrom("add")),
		"it has two handlers":             counterNaming("get", node.RenamedFrom("add")),
		"it has only one version":         dryRunCounter(node.MustUnderstand("DryRun")),
		`no encoded field "Dry"`:          dryRunCounter(dryRunStep(), node.MustUnderstand("Dry")),
		"its first version has no fields": dryRunCounter(fromNothing, node.MustUnderstand("DryRun")),
	} {
		_, err := node.New(local(node.Config{Kinds: []node.Kind{kind}}))
		says(t, err, want)
	}
}
