package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// BenchmarkFirstCall calls each of b.N idle processes of 1 KiB once. Run it with a fixed count.
func BenchmarkFirstCall(b *testing.B) {
	for name, options := range map[string][]node.KindOption{"packed": nil, "decoded": {node.KeepDecoded()}} {
		b.Run(name, func(b *testing.B) {
			kind := node.NewKind(schema.MustDefine[basketV1]("basket", 1), append(options, node.On("fill", fillBasket),
				node.Query("lines", func(_ *node.Turn, s *basketV1, _ struct{}) (sum, error) { return sum{int64(len(s.Lines))}, nil }))...)
			c := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{kind}, Ops: "127.0.0.1:0", PackIdle: true})
			n := c.Node(0)

			for i := range b.N {
				mustCall[struct{}](b, n, fmt.Sprint("basket/", i), add{By: int64(i)})
			}

			c.AwaitWithin(time.Minute, "all states are packed", func() bool {
				_, metrics := n.Probe(b.Context(), "/metrics")

				return name == "decoded" || strings.Contains(metrics, fmt.Sprintf("\nsegue_idle_packings_total %g\n", float64(b.N)))
			})
			b.ReportAllocs()
			b.ResetTimer()

			for i := range b.N {
				if got, err := node.Ask[sum](b.Context(), n.Node, fmt.Sprint("basket/", i), "lines", nil); err != nil || got != (sum{9}) {
					b.Fatalf("basket/%d has %v lines, %v", i, got, err)
				}
			}
		})
	}
}
