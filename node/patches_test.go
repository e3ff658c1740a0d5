package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	priceList[P any] struct {
		Visits int
		Lines  []priceLine[P]
	}
	priceLine[P any] struct {
		Title string
		Price P
	}
	setPrice struct {
		Line  int
		Price int64
	}
)

func priceKind[P int32 | int64](state *schema.Kind[priceList[P]]) node.Kind {
	return node.NewKind(state, node.On("set", func(_ *node.Turn, s *priceList[P], m setPrice) (sum int64, _ error) {
		for len(s.Lines) < 2000 {
			s.Lines = append(s.Lines, priceLine[P]{Title: fmt.Sprint("A product called ", len(s.Lines))})
		}

		s.Visits++
		s.Lines[m.Line].Price = P(m.Price)

		for _, l := range s.Lines {
			sum += int64(l.Price)
		}

		return sum, nil
	}))
}

// priceReleases starts two releases, of which the newer has wider prices.
func priceReleases(c *nodes, converted *int) {
	c.tb.Helper()

	widen := schema.Convert("Price", func(p int32) (int64, error) { return int64(p), nil }, func(p int64) (int32, error) {
		*converted++

		return int32(p), nil
	})

	c.Launch(node.Config{Release: "1.0.0", Shards: 1, Kinds: []node.Kind{priceKind(schema.MustDefine[priceList[int32]]("prices", 1))}})
	c.Advance(5 * time.Second)
	mustCall[int64](c.tb, c.Node(0), "prices/a", setPrice{})
	c.Launch(node.Config{Release: "1.1.0", Shards: 1, Kinds: []node.Kind{priceKind(schema.MustDefine[priceList[int64]]("prices", 2,
		schema.Was[priceList[int32]](1), schema.Lens(1, "Prices are wider.", schema.Each("Lines", widen))))}})
	c.Advance(5 * time.Second)
}

func TestSmallWritesInABakeConvertLittleAndSurviveAnUndo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, converted := newFaultyNodes(t), 0
		priceReleases(c, &converted)

		operator := c.Node(1).Admin()
		if _, err := operator.StartRollout(c.ctx, admin.StartRequest{To: "1.1.0", BakeMS: time.Hour.Milliseconds()}); err != nil {
			t.Fatal(err)
		}

		c.Advance(10 * time.Second)

		for i := range 30 {
			converted = 0
			mustCall[int64](t, c.Node(1), "prices/a", setPrice{Line: 60 * i, Price: 1000})

			if i > 1 && (converted == 0 || converted > 200) {
				t.Fatalf("write %d converted %d of 2,000 lines", i, converted)
			}
		}

		c.undo(operator)

		if sum := mustCall[int64](t, c.Node(0), "prices/a", setPrice{Line: 1}); sum != 30_000 {
			t.Errorf("the old release has a sum of %d, want 30000", sum)
		}
	})
}

func TestPlanObservesTheWriteRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFaultyNodes(t)
		priceReleases(c, new(int))

		stop := c.repeat(1, 10*time.Millisecond, func(int) { _, _ = node.Call[int64](c.ctx, c.Node(0).Node, "prices/a", setPrice{}) })
		defer stop()

		p, err := c.Node(1).Admin().Plan(c.ctx, admin.PlanRequest{To: "1.1.0"})
		if f := p.Forecast; err != nil || f == nil || f.WritesPerSecond < 90 || f.WritesPerSecond > 110 || f.BakeCPUs <= 0 || f.CPUs == 0 || f.Seconds <= 0 {
			t.Errorf("the forecast is %+v, %v, want one for 100 writes a second", f, err)
		}
	})
}
