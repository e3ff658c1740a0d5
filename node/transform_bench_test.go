package node_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// The state of "segue bench handoff --only transformed". P is the type of a price.
type (
	basketLine[P any] struct {
		SKU, Title string
		Quantity   int64
		Price      P
		Tags       []string
	}
	basketV1 struct {
		Sum, Created int64
		Customer     string
		Attributes   map[string]string
		Lines        []basketLine[int64]
	}
	basketV2 struct {
		Sum, Created int64
		Owner        string
		Attributes   map[string]string
		Lines        []basketLine[basketPrice]
	}
	basketPrice struct {
		Cents    int64
		Currency string
	}
)

// fillBasket creates a state of about 1 KiB.
func fillBasket(_ *node.Turn, b *basketV1, m add) (struct{}, error) {
	*b = basketV1{Created: 1_700_000_000_000 + m.By, Customer: fmt.Sprintf("owner-%d@example.org", m.By), Attributes: map[string]string{}}

	for i := range int64(8) {
		b.Attributes[fmt.Sprintf("attribute-%d", i)] = fmt.Sprintf("value-%d", m.By+i)
	}

	for n := m.By; n < m.By+9; n++ {
		b.Lines = append(b.Lines, basketLine[int64]{
			SKU: fmt.Sprintf("sku-%d", 1_000_000+n), Title: fmt.Sprintf("Article number %d", 1000+n%9000), Quantity: 1 + n%5,
			Price: 499 + n%9500, Tags: []string{"in-stock", fmt.Sprintf("aisle-%d", n%10)},
		})
	}

	return struct{}{}, nil
}

func basketKinds() (before, after []node.Kind) {
	next := schema.MustDefine[basketV2]("basket", 2,
		schema.Lens(1, "The customer becomes the owner, and prices get a currency.",
			schema.Rename("Customer", "Owner"),
			schema.Each("Lines", schema.Convert("Price",
				func(cents int64) (basketPrice, error) { return basketPrice{cents, "USD"}, nil },
				func(p basketPrice) (int64, error) {
					if p.Currency != "USD" {
						return 0, errors.New("the price is not in USD")
					}

					return p.Cents, nil
				}))),
		schema.Was[basketV1](1))

	before = []node.Kind{node.NewKind(schema.MustDefine[basketV1]("basket", 1), node.On("fill", fillBasket))}
	after = []node.Kind{node.NewKind(next,
		node.On("fill", func(*node.Turn, *basketV2, add) (struct{}, error) { return struct{}{}, errors.New("too late to fill") }),
		node.Query("price", func(_ *node.Turn, b *basketV2, _ struct{}) (basketPrice, error) { return b.Lines[0].Price, nil }))}

	return before, after
}

// BenchmarkHandoffTransformed is [BenchmarkHandoff] with a conversion and a bake period. It
// times the rollout until the bake begins. The CPU time of the first call to each process is
// reported separately.
func BenchmarkHandoffTransformed(b *testing.B) {
	before, after := basketKinds()
	c := newLoopbackNodes(b, node.Config{Kinds: before}, node.Config{Release: "1.0.1", Kinds: after})
	operator := c.Node(0).Admin()

	for i := range b.N {
		mustCall[struct{}](b, c.Node(0), fmt.Sprintf("basket/%d", i), add{By: int64(i)})
	}

	began := processorTime(b)

	b.ReportAllocs()
	b.ResetTimer()

	r := c.bake(operator, "1.0.1")

	b.StopTimer()

	if r.Ledger.Moved != uint64(b.N) {
		b.Fatalf("%d processes moved, want %d", r.Ledger.Moved, b.N)
	}

	moved := processorTime(b)

	for i := range b.N {
		got, err := node.Ask[basketPrice](b.Context(), c.Node(1).Node, fmt.Sprintf("basket/%d", i), "price", nil)
		if want := (basketPrice{499 + int64(i)%9500, "USD"}); err != nil || got != want {
			b.Fatalf("basket/%d has the price %v, %v, want %v", i, got, err, want)
		}
	}

	b.ReportMetric(float64(moved-began)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(float64(processorTime(b)-moved)/float64(b.N), "first-call-cpu-ns/op")

	c.finalize(operator, r)
}
