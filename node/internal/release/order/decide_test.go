package order_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/release/order"
)

func TestDecide(t *testing.T) {
	t.Parallel()

	adds := func(f *order.Facts) { f.Added = contract.Gap{"list.star": contract.Whole} }
	removes := func(f *order.Facts) { f.Removed = contract.Gap{"list.clear": contract.Whole} }
	dropsField := func(f *order.Facts) { f.Removed = contract.Gap{"list.clear": contract.Fields} }
	called := func(f *order.Facts) { f.Called = []string{"list.clear"} }
	partial := func(f *order.Facts) { f.Surge, f.Stages = 33, []uint8{5, 33, 66, 100} }
	returns := func(f *order.Facts) { f.Returns = true }

	const shardsFirst, clientsFirst = "[{5 0} {50 0} {100 5} {100 50} {100 100}]", "[{0 5} {0 50} {5 100} {50 100} {100 100}]"

	for name, c := range map[string]struct {
		facts []func(*order.Facts)
		want  string
	}{
		"addition":                {edits(adds), shardsFirst},
		"removal":                 {edits(removes), clientsFirst},
		"unused handler":          {edits(adds, removes), shardsFirst},
		"field in use":            {edits(adds, dropsField, called), shardsFirst},
		"handler in use":          {edits(adds, removes, called), "refused"},
		"allowed release":         {edits(adds, removes, called, func(f *order.Facts) { f.Exempt = true }), clientsFirst},
		"rollback of both":        {edits(adds, removes, returns), clientsFirst},
		"partial rollback":        {edits(removes, returns, partial), "[{0 5} {0 33} {0 66} {5 100} {33 100} {66 100} {100 100}]"},
		"no passed clients":       {edits(adds, func(f *order.Facts) { f.Passes = false }), "[]"},
		"no waits":                {edits(adds, func(f *order.Facts) { f.Waits = false }), "[{5 0} {50 0} {100 100}]"},
		"partial addition":        {edits(adds, partial), "[{5 0} {33 0} {66 5} {66 33} {100 66} {100 100}]"},
		"roomy partial addition":  {edits(adds, partial, func(f *order.Facts) { f.Roomy = true }), "[{5 0} {33 5} {33 33} {66 33} {100 66} {100 100}]"},
		"held removal":            {edits(removes, func(f *order.Facts) { f.Held = true }), "[]"},
		"partial removal":         {edits(removes, called, partial), "[{0 5} {0 33} {0 66} {5 100} {33 100} {66 100} {100 100}]"},
		"partial, unused removal": {edits(removes, partial), "[]"},
	} {
		f := &order.Facts{From: "1.0.0", To: "1.1.0", Stages: []uint8{5, 50, 100}, Passes: true, Waits: true}
		for _, edit := range c.facts {
			edit(f)
		}

		o, refusal := order.Decide(f)

		got := fmt.Sprint(o.Stages)
		if strings.Contains(refusal, "adds list.star, and removes list.clear, which is still called") {
			got = "refused"
		}

		if got != c.want {
			t.Errorf("%s: got %s %q, want %s", name, got, refusal, c.want)
		}
	}
}

func edits(list ...func(*order.Facts)) []func(*order.Facts) { return list }

func TestEveryOrderingIsAValidRolloutOfTheSameLength(t *testing.T) {
	t.Parallel()

	rapid.Check(t, func(t *rapid.T) {
		requested := append(rapid.SliceOfNDistinct(rapid.Uint8Range(1, 99), rapid.SampledFrom([]int{0, 45}).Draw(t, "least"), 99, rapid.ID).Draw(t, "stages"), 100)
		slices.Sort(requested)

		name := strings.Repeat("<", 1000)
		f := &order.Facts{
			To: "1.1.0", Stages: requested, Passes: true, Called: []string{name},
			Waits: rapid.Bool().Draw(t, "waits"), Surge: rapid.SampledFrom([]int{0, 33}).Draw(t, "surge"), Roomy: rapid.Bool().Draw(t, "roomy"),
		}

		if gap := (contract.Gap{name: contract.Whole, name + ".b": contract.Fields}); rapid.Bool().Draw(t, "adds") {
			f.Added = gap
		} else {
			f.Removed = gap
		}

		o, _ := order.Decide(f)
		if o.Order == nil {
			return
		}

		stored := order.Percentages(o.Stages)
		waited, held := int64(0), 0

		for i, s := range o.Stages {
			before := o.Before(i)
			strict := (o.First() == admin.ShardsFirst && (s.Clients == 0 || s.Shards == 100 || f.Surge > 0)) ||
				(o.First() == admin.ClientsFirst && (s.Shards == 0 || s.Clients == 100))

			if s == before || s.Shards < before.Shards || s.Clients < before.Clients || !strict || stored[i] == 0 || (i > 0 && stored[i] <= stored[i-1]) {
				t.Fatalf("stage %d of %v, stored as %v, is out of order", i, o.Stages, stored)
			}

			if i+1 < len(o.Stages) {
				waited += o.Wait(i, 60_000)
				if o.Wait(i, ownership.StageHold) == ownership.StageHold {
					held++
				}
			}
		}

		if last := len(stored) - 1; o.Stages[last] != (notes.Stage{Shards: 100, Clients: 100}) || stored[last] != 100 || !notes.Order.Fits(o) {
			t.Fatalf("%v, stored as %v, is incomplete or too long", o.Stages, stored)
		}

		if waits := len(requested) - 1; waited/1000 != int64(60*waits) || held != waits {
			t.Fatalf("%v waits for %d ms or %d resumes, want as for %v", o.Stages, waited, held, requested)
		}
	})
}

func TestWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "use", &order.UseResponse{Passes: true, Takes: true, Called: []string{"list.add"}})
	wiretest.Message(t, "steps", &contract.Steps{"list.add": {Added: 3, Dropped: 2}})
}
