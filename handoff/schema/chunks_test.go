package schema_test

import (
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
)

type (
	depot struct {
		Count int
		Parts section.Map[string, item]
	}
	item struct {
		Name string
		N    int64
	}
	oldDepot struct {
		Count int
		Parts map[string]item
	}
)

// A large list is a map by position, and its entries evolve like any others.
func TestNumberedEntriesInPieces(t *testing.T) {
	t.Parallel()

	type log struct {
		Next  uint64
		Lines section.Map[uint64, item]
	}

	k, err := schema.Define[log]("log", 2, schema.Lens(1, "x", schema.EachValue("Lines", schema.Add("N", int64(1)))))
	if err != nil {
		t.Fatal(err)
	}

	older := k.Manifest()
	older.Head, older.Fingerprints = 1, older.Fingerprints[:1]

	if p := k.Plan(older); !p.Pieces {
		t.Errorf("a state with a list by position cannot travel in pieces: %s", p)
	}
}

// Only steps that work entry by entry let a state move in chunks. That is decided when the kind is defined, not
// when a process moves.
func TestStepsInPieces(t *testing.T) {
	t.Parallel()

	same := func(v map[string]item) (map[string]item, error) { return v, nil }

	for name, c := range map[string]struct {
		step schema.Part
		want bool
	}{
		"another field":      {schema.Lens(1, "x", schema.Add("Count", 1)), true},
		"in each value":      {schema.Lens(1, "x", schema.EachValue("Parts", schema.Add("N", int64(1)))), true},
		"another name":       {schema.Lens(1, "x", schema.Rename("Old", "Parts")), true},
		"a new container":    {schema.Lens(1, "x", schema.Add("Parts", map[string]item(nil))), true},
		"a field less":       {schema.Lens(1, "x", schema.Drop("Gone", map[string]item(nil))), true},
		"as a whole":         {schema.Lens(1, "x", schema.Convert("Parts", same, same)), false},
		"computed from them": {schema.Lens(1, "x", schema.AddFrom("Count", func(*schema.Doc) (int, error) { return 1, nil })), false},
		"a function": {schema.Typed(1, "x",
			func(_ *schema.Ctx, o oldDepot) (depot, error) { return depot{Count: o.Count}, nil },
			func(_ *schema.Ctx, d depot) (oldDepot, error) { return oldDepot{Count: d.Count}, nil }), false},
	} {
		k, err := schema.Define[depot]("depot", 2, c.step)
		if err != nil {
			t.Errorf("%s: %v", name, err)

			continue
		}

		older := k.Manifest()
		older.Head, older.Fingerprints = 1, older.Fingerprints[:1]
		older.Ext = map[string][]byte{"pieces": {0, 0, 0, 1}}

		if p := k.Plan(older); p.Pieces != c.want {
			t.Errorf("%s: a state can travel in pieces: %t, want %t (%s)", name, p.Pieces, c.want, p)
		}

		older.Ext = nil
		if p := k.Plan(older); p.Pieces {
			t.Errorf("%s: a release without containers gets pieces", name)
		}
	}
}

// On the wire a container is a Go map: to use one changes no fingerprint.
func TestContainersAreMaps(t *testing.T) {
	t.Parallel()

	a, errA := schema.ShapeFor[depot]()
	b, errB := schema.ShapeFor[oldDepot]()

	if errA != nil || errB != nil || !a.Equal(b) {
		t.Errorf("the shapes are %s and %s, %v, %v; want the same", a, b, errA, errB)
	}
}
