package node_test

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A crate exceeds every structural limit of a client's message.
type crate struct {
	Names map[string]int
	List  []bool
	Inner *crate `json:",omitempty"`
}

func fullCrate() crate {
	c := crate{Names: map[string]int{strings.Repeat("n", 300): 1}, List: make([]bool, 70_000)}
	for range 100 {
		c.Inner = &crate{Inner: c.Inner}
	}

	return c
}

func TestHandlersPassOnWhatAStateHolds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		state := schema.MustDefine[crate]("crate", 1)
		fill, put := node.Declare[struct{}, crate](state, "fill"), node.Declare[crate, struct{}](state, "put")
		read := node.DeclareQuery[struct{}, crate](state, "read")
		kinds := []node.Kind{node.NewKind(state,
			fill.On(func(t *node.Turn, c *crate, _ struct{}) (crate, error) {
				*c = fullCrate()

				return *c, t.After("pass", time.Second, *c)
			}),
			put.On(func(t *node.Turn, c *crate, m crate) (struct{}, error) {
				if t.Key() == "a" {
					return struct{}{}, t.Send("crate/b", m)
				}

				*c = m

				return struct{}{}, nil
			}),
			read.On(func(_ *node.Turn, c *crate, _ struct{}) (crate, error) { return *c, nil }))}

		c := newNodes(t, node.Config{Kinds: kinds, Shards: 1}, node.Config{Release: "1.0.1", Kinds: kinds})
		remote := c.Node(1)

		if got, err := fill.Call(c.ctx, remote.Node, "a", struct{}{}); err != nil || !reflect.DeepEqual(got, fullCrate()) {
			t.Errorf("the reply differs from the state: %v", err)
		}

		c.checkCall(remote, httpCall{"crate/a/read", `{}`, http.StatusOK, strings.Repeat("n", 300)})
		time.Sleep(2 * time.Second) // simulated: the timer fires, and its message arrives

		if got, err := read.Call(c.ctx, remote.Node, "b", struct{}{}); err != nil || !reflect.DeepEqual(got, fullCrate()) {
			t.Errorf("the state has not passed through a timer and a message: %v", err)
		}

		for _, body := range []string{
			`{"Names":{"` + strings.Repeat("n", 300) + `":1}}`,
			`{"List":[true` + strings.Repeat(",true", 70_000) + `]}`,
			strings.Repeat(`{"Inner":`, 100) + "null" + strings.Repeat("}", 100),
		} {
			if resp, err := remote.Request(c.ctx, http.MethodPost, remote.Addrs().Gateway+"/v1/call/crate/c/put", body); err != nil ||
				resp.Status != http.StatusRequestEntityTooLarge {
				t.Errorf("%.20s from a client = %d, %v, want 413", body, resp.Status, err)
			}
		}
	})
}

func TestLargeRepliesOfWritesAreDelivered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const largest = 8<<20 - 100

		kinds := []node.Kind{depositKind(node.Mirrors(1))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 1}, node.Config{Release: "1.0.1", Kinds: kinds})
		older, newer := c.Node(0), c.Node(1)
		take := func(n *testcluster.Node, id string, size int, want int64) {
			t.Helper()

			slip, err := node.CallOnce[depositSlip](c.ctx, n.Node, id, "counter/a", deposit{By: 1, Pad: size})
			if err != nil || len(slip.Pad) != size || slip.N != want {
				t.Errorf("request %s = %d with %d bytes, %v; want %d with %d", id, slip.N, len(slip.Pad), err, want, size)
			}
		}

		take(newer, "small", 10, 1)

		if slip := mustCall[depositSlip](t, newer, "counter/a", deposit{Pad: largest}); len(slip.Pad) != largest {
			t.Errorf("the reply has %d bytes, want %d", len(slip.Pad), largest)
		}

		c.checkCall(newer, httpCall{"counter/a/deposit", fmt.Sprintf(`{"Pad":%d}`, 100_000), http.StatusOK, `"N":1,`})
		take(newer, "large", largest, 2)
		take(newer, "later", 10, 3)
		c.moveAll(older, "1.0.1")
		take(older, "small", 10, 1)
		take(older, "large", largest, 2)
	})
}
