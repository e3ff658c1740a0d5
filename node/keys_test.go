package node_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// keysOf lists the processes of a kind through a node, in order.
func keysOf(ctx context.Context, t *testing.T, n *testcluster.Node, kind, prefix string) []string {
	t.Helper()

	var keys []string

	for key, err := range n.Keys(ctx, kind, prefix) {
		if err != nil {
			t.Errorf("Keys(%s, %q) after %d keys: %v", kind, prefix, len(keys), err)
		}

		keys = append(keys, key)
	}

	slices.Sort(keys)

	return keys
}

// Each process is listed once, while all move there and back, and also one that cannot. They
// are more than fit into one answer.
func TestKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{cartKind()}}, node.Config{Release: "1.0.1", Kinds: []node.Kind{basketKind()}})
		want := []string{"odd"}

		for i := range 2000 {
			want = append(want, fmt.Sprintf("%0100d", i))
		}

		slices.Sort(want)

		for _, key := range want {
			by := int64(2)
			if key == "odd" {
				by = 13
			}

			mustCall[sum](t, c.Node(0), "cart/"+key, add{By: by})
		}

		through := c.Nodes()
		list := func(i int) {
			n := through[i%len(through)]
			if got := keysOf(c.ctx, t, n, "cart", ""); !slices.Equal(got, want) {
				t.Errorf("%s lists %d processes, %d different ones, want %d", n.Name(), len(got), len(slices.Compact(got)), len(want))
			}
		}

		stop := c.repeat(len(through), thinkTime, list)
		c.rollOut(c.Node(0), "1.0.1")
		c.rollOut(c.Node(0), "1.0.0")
		stop()
		list(0)
		list(1)

		prefix := strings.Repeat("0", 98) + "7"
		if got := keysOf(c.ctx, t, c.Node(1), "cart", prefix); len(got) != 10 || got[0] != prefix+"0" {
			t.Errorf("with the prefix %s there are %q, want 10", prefix, got)
		}

		for _, err := range c.Node(0).Keys(c.ctx, "card", "") {
			fails(t, err, segue.ErrUnknownKind)
		}
	})
}
