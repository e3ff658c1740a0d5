package schema_test

import (
	"bytes"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
)

// Every step of a shop loses data in both directions, so round trips need a residue.
type (
	shopV1 struct {
		Owner  string
		Hours  int32 // of work, whole ones
		Legacy map[string]string
		Items  []itemOld
		Total  int64
	}
	itemOld struct {
		ID   uint32
		Name string
	}

	shopV2 struct {
		First, Last string
		Minutes     int64
		Items       []itemNew
		Notes       map[uint16]string
		Total       int64
	}
	itemNew struct {
		ID    uint32
		Label string
		Price int64
	}

	shopV3 struct {
		First, Last string
		Minutes     int64
		Items       []itemNew
		Notes       map[uint16]string
		Totals      map[string]int64
		Tags        []string
	}
)

const homeCurrency = "EUR"

// Shop has a lens step and a typed one.
var Shop = schema.MustDefine[shopV3]("shop", 3, shopSteps()...)

func shopSteps() []schema.Part {
	return []schema.Part{
		schema.Lens(1, "Names are split, work is counted in minutes, items have prices.",
			schema.Split("Owner", splitName, joinName),
			schema.Convert("Hours",
				func(h int32) (int64, error) { return int64(h) * 60, nil },
				func(m int64) (int32, error) { return int32(m / 60), nil }),
			schema.Rename("Hours", "Minutes"),
			schema.Drop("Legacy", map[string]string(nil)),
			schema.Each("Items", schema.Rename("Name", "Label"), schema.Add("Price", int64(0))),
			schema.KeyBy("Items", "ID"),
			schema.Add("Notes", map[uint16]string(nil))),
		schema.Typed(2, "There is a total for each currency.",
			func(_ *schema.Ctx, s shopV2) (shopV3, error) {
				n := shopV3{First: s.First, Last: s.Last, Minutes: s.Minutes, Items: s.Items, Notes: s.Notes}
				if s.Total != 0 {
					n.Totals = map[string]int64{homeCurrency: s.Total}
				}

				return n, nil
			},
			func(_ *schema.Ctx, s shopV3) (shopV2, error) {
				return shopV2{
					First: s.First, Last: s.Last, Minutes: s.Minutes, Items: s.Items, Notes: s.Notes, Total: s.Totals[homeCurrency],
				}, nil
			}),
	}
}

// A traveller is a state with its residue, as a record holds it.
type traveller struct {
	bytes   []byte
	at      schema.Version
	residue schema.Residue
}

// move takes the traveller to another version.
func (s *traveller) move(tb rapid.TB, k schema.Schema, to schema.Version) {
	tb.Helper()

	before, kept := bytes.Clone(s.bytes), bytes.Clone(s.residue)
	input, r := s.bytes, s.residue

	b, err := k.Migrate(&schema.Ctx{Residue: &r}, s.bytes, s.at, to)
	if err != nil {
		tb.Fatalf("%d -> %d: %v", s.at, to, err)
	}

	if !bytes.Equal(input, before) || !bytes.Equal(s.residue, kept) {
		tb.Fatalf("%d -> %d changed what it was given", s.at, to)
	}

	s.bytes = bytes.Clone(b)
	s.at = to
	s.residue = r
}

func shopAt(tb rapid.TB, v schema.Version, value any) *traveller {
	tb.Helper()

	k := [...]schema.Schema{
		1: schema.MustDefine[shopV1]("shop", 1), 2: schema.MustDefine[shopV2]("shop", 2, shopSteps()[:1]...), 3: Shop,
	}[v]

	b, err := k.Encode(value)
	if err != nil {
		tb.Fatal(err)
	}

	return &traveller{bytes: b, at: v}
}

func readShop[T any](tb rapid.TB, s *traveller) T {
	tb.Helper()

	v, err := schema.MustDefine[T]("shop", 1).Load(s.bytes, 1)
	if err != nil {
		tb.Fatal(err)
	}

	return *v
}

func drawShop(t *rapid.T, v schema.Version) any {
	switch v {
	case 1:
		return rapid.Make[shopV1]().Draw(t, "v1")
	case 2:
		return rapid.Make[shopV2]().Draw(t, "v2")
	}

	return rapid.Make[shopV3]().Draw(t, "v3")
}
