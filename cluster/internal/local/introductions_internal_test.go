package local

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// A late handshake from a node that has left is ignored, but the handshake of its next incarnation is not.
func TestLateIntroduction(t *testing.T) {
	t.Parallel()

	known := map[segue.NodeID]bool{}
	i := newIntroductions(func(node segue.NodeID, said map[string][]byte) { known[node] = said != nil })
	hello := &transport.Intro{Node: segue.NodeID{1}, Start: 1, Ext: map[string][]byte{}}

	for _, step := range []struct {
		do   func()
		want bool
	}{
		{func() { i.came(hello) }, true},
		{func() { i.went(hello.Node, hello.Start) }, false},
		{func() { i.came(hello) }, false},
		{func() { hello.Start = 2; i.came(hello) }, true},
	} {
		step.do()
		if known[hello.Node] != step.want {
			t.Fatalf("the node is known: %v, want %v", known[hello.Node], step.want)
		}
	}

	for n := range 3 * maxLeft {
		hello.Start = uint64(n + 3)
		i.came(hello)
		i.went(hello.Node, hello.Start)
	}

	if len(i.left) != maxLeft || len(i.starts) != 0 {
		t.Errorf("%d nodes that left and %d others are remembered, want %d and none", len(i.left), len(i.starts), maxLeft)
	}
}
