package schema_test

import (
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

func TestNarrowsDisregardsAddedFields(t *testing.T) {
	t.Parallel()

	type line struct{ A, B string }

	type order struct {
		A, B  string
		Lines []line
	}

	same := func(s string) (string, error) { return s, nil }
	convert := func(field string) schema.Op { return schema.Convert(field, same, same) }
	lens := func(ops ...schema.Op) schema.Part { return schema.Lens(1, "Change.", ops...) }
	keep := func(_ *schema.Ctx, o order) (order, error) { return o, nil }

	for name, tt := range map[string]struct {
		step schema.Part
		want bool
	}{
		"add":                      {lens(schema.Add("A", "")), false},
		"drop":                     {lens(schema.Drop("C", "")), true},
		"convert":                  {lens(convert("A")), true},
		"convert an added field":   {lens(schema.Add("A", ""), convert("A")), false},
		"convert another field":    {lens(schema.Add("A", ""), convert("B")), true},
		"rename it first":          {lens(schema.Add("C", ""), schema.Rename("C", "A"), convert("A")), false},
		"reuse its name":           {lens(schema.Add("A", ""), schema.Rename("A", "B"), schema.Rename("C", "A"), convert("A")), true},
		"added to each element":    {lens(schema.Each("Lines", schema.Add("A", ""), convert("A"))), false},
		"added only to the parent": {lens(schema.Add("A", ""), schema.Each("Lines", convert("A"))), true},
		"inside an added field":    {lens(schema.Add("Lines", []line{}), schema.Each("Lines", convert("A"))), false},
		"typed":                    {schema.Typed(1, "Change.", keep, keep), true},
	} {
		kind := schema.MustDefine[order]("order", 2, tt.step)

		if got := schema.Narrows(kind, 1); got != tt.want || schema.Narrows(kind, 2) {
			t.Errorf("%s: Narrows() = %v, want %v, and false for the newest version", name, got, tt.want)
		}
	}
}
