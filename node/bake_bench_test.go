package node_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// ballast is a counter whose state has a size.
type ballast struct {
	N    int64
	Fill []byte
}

func ballastKind(size int) node.Kind {
	return node.NewKind(schema.MustDefine[ballast]("counter", 1),
		node.On("add", func(_ *node.Turn, c *ballast, m add) (sum, error) {
			c.N += m.By
			if len(c.Fill) < size {
				c.Fill = make([]byte, size)
			}

			return sum{c.N}, nil
		}),
		node.Query("get", func(_ *node.Turn, c *ballast, _ struct{}) (sum, error) { return sum{c.N}, nil }),
	)
}

// BenchmarkMirrored counts calls of processes of the same node in a bake, when
// each write goes to the former owner and back, and after it. Both nodes are in
// this program.
func BenchmarkMirrored(b *testing.B) {
	for _, size := range []int{0, 1 << 10, 64 << 10} {
		kinds := []node.Kind{ballastKind(size)}
		c := newLoopbackNodes(b, node.Config{Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})
		operator := c.Node(0).Admin()

		r := c.bake(operator, "1.0.1")

		for _, mirror := range []bool{true, false} {
			if !mirror {
				c.finalize(operator, r)
			}

			for _, callers := range []int{1, 16} {
				name := fmt.Sprintf("bytes=%d/mirror=%v/callers=%d", size, mirror, callers)
				b.Run("call/"+name, func(b *testing.B) { calls(b, c.Node(1), callers, increment) })
				b.Run("query/"+name, func(b *testing.B) { calls(b, c.Node(1), callers, query) })
			}
		}
	}
}
