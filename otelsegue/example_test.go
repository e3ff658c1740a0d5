package otelsegue_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"

	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/otelsegue"
)

type (
	cart struct{ Items int64 }
	put  struct{ Items int64 }
)

func ExampleNew() {
	spans := tracetest.NewInMemoryExporter() // a real service would use an exporter such as otlptracegrpc
	provider := sdk.NewTracerProvider(sdk.WithSyncer(spans))

	dir, err := os.MkdirTemp("", "shop") // a real service would keep its directory
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)

	n, err := node.New(node.Config{
		App: "shop", Release: "1.0.0", Cookie: rand.Text(), Bind: "127.0.0.1:0", Data: "127.0.0.1:0", DataDir: dir,
		Kinds: []node.Kind{node.NewKind(schema.MustDefine[cart]("cart", 1),
			node.On("put", func(t *node.Turn, c *cart, m put) (cart, error) {
				_, span := provider.Tracer("shop").Start(t.Context(), "ask the stock") // add a deadline if the work can block
				defer span.End()

				c.Items += m.Items

				return *c, nil
			}))},
		Tracer: otelsegue.New(provider),
	})
	if err != nil {
		panic(err)
	}

	running, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)

	go func() { ended <- n.Run(running) }()

	ctx, span := provider.Tracer("shop").Start(running, "order")
	c, err := node.Call[cart](ctx, n, "cart/ada", put{Items: 2})
	fmt.Println(c.Items, err)
	span.End()

	for _, s := range spans.GetSpans() { // in the order in which they ended
		fmt.Println(s.Name, s.SpanContext.TraceID() == span.SpanContext().TraceID())
	}

	stop()
	fmt.Println(<-ended)

	// Output:
	// 2 <nil>
	// ask the stock true
	// cart/put true
	// order true
	// <nil>
}
