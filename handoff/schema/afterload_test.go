package schema_test

import (
	"errors"
	"net/url"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// forgetful has a marshaler that drops its content.
type forgetful struct{ n int }

func (*forgetful) MarshalBinary() ([]byte, error) { return nil, nil }
func (*forgetful) UnmarshalBinary([]byte) error   { return nil }
func (f *forgetful) Equal(o *forgetful) bool      { return f.n == o.n }

func TestSurvives(t *testing.T) {
	type game struct {
		All     []cell
		Map     map[string]*cell `msgpack:",omitempty"`
		Turn    *cell
		Other   map[string]*cell
		Lossy   *forgetful
		Visited map[url.URL]bool
	}

	p := &cell{}
	list := []cell{{}}
	m := map[string]*cell{"a": nil}

	for _, tt := range []struct {
		value      game
		path, text string
		repair     func(g *game)
	}{
		{game{Map: map[string]*cell{"a": p}, Turn: p}, "Turn", "shared with field Map", func(g *game) { g.Turn = g.Map["a"] }},
		{game{All: list, Turn: &list[0]}, "Turn", "shared with field All", func(g *game) { g.Turn = &g.All[0] }},
		{game{Map: m, Other: m}, "Other", "shared with field Map", func(g *game) { g.Other = g.Map }},
		{game{Map: map[string]*cell{}}, "Map", "would become nil", func(g *game) { g.Map = map[string]*cell{} }},
		{game{Lossy: &forgetful{1}}, "Lossy", "change its value", func(g *game) { g.Lossy.n = 1 }},
		{game{Visited: map[url.URL]bool{{User: url.User("a")}: true}}, "Visited", "no longer be found", nil},
	} {
		k := schema.MustDefine[game]("game", 1)
		b := surely(k.Encode(tt.value))

		err := schema.Survives(k, tt.value, b, schema.Everything)
		if e, ok := errors.AsType[*schema.Error](err); !ok || e.Class != schema.ClassChanged || e.Path != tt.path {
			t.Errorf("Survives = %v, want a change at %s", err, tt.path)
		}

		mentions(t, tt.path, err, tt.text)
		if tt.repair == nil {
			continue
		}

		k = schema.MustDefine[game]("game", 1, schema.AfterLoad(func(g *game) error { tt.repair(g); return nil }))
		if err := schema.Survives(k, tt.value, b, schema.Everything); err != nil {
			t.Errorf("with a hook for %s: %v", tt.path, err)
		}
	}
}

func TestAfterLoad(t *testing.T) {
	type ratio struct {
		N       int
		percent int `msgpack:"-"`
	}

	k := schema.MustDefine[ratio]("ratio", 2,
		schema.Typed(1, "Store the divisor.",
			func(_ *schema.Ctx, percent int) (ratio, error) { return ratio{N: 100 / percent}, nil },
			func(_ *schema.Ctx, r ratio) (int, error) { return r.percent, nil }),
		schema.AfterLoad(func(r *ratio) error { r.percent = 100 / r.N; return nil }),
		schema.Validate(func(r ratio) error { _ = 1 / r.percent; return nil }),
	).ForTransfer()
	b := surely(k.Encode(ratio{N: 4}))

	for way, v := range map[string]any{
		"head":  surely(k.Decode(b)),
		"steps": surely(k.DecodeFrom(nil, surely(k.Migrate(nil, b, 2, 1)), 1)),
		"JSON":  surely(k.DecodeJSON([]byte(`{"N":4}`))),
	} {
		if got := v.(*ratio).percent; got != 25 {
			t.Errorf("%s: percent = %d, want 25", way, got)
		}
	}

	_, err := k.Decode(surely(k.Encode(ratio{})))
	mentions(t, "a hook that panics", err, "divide by zero")
}

// Residue finds list elements by digest, and a node of 0.1.0 returns their times in UTC.
func TestResidueSurvivesTheLossOfZones(t *testing.T) {
	type bid struct {
		At   time.Time
		Note string
	}

	k := schema.MustDefine[boxed[[]bid]]("bids", 2, schema.Lens(1, "Notes.", schema.Each("V", schema.Add("Note", ""))))
	ctx := &schema.Ctx{Residue: new(schema.Residue)}
	older := surely(k.EncodeAs(ctx, boxed[[]bid]{[]bid{{time.Unix(1, 0).In(newYork()), "kept"}}}, 1))

	if got := surely(k.DecodeFrom(ctx, wire.StripZones(older), 1)).(*boxed[[]bid]); got.V[0].Note != "kept" {
		t.Errorf("got %v, want the note back", got)
	}
}

// The check of each write must neither decode nor visit an ordinary state.
func TestReloadsIsFreeForPlainData(t *testing.T) {
	type plain struct {
		Rows  []struct{ At time.Time }
		Index map[string][]int
		Only  *cell
	}

	k := schema.MustDefine[plain]("plain", 1)
	v := &plain{Rows: make([]struct{ At time.Time }, 100), Index: map[string][]int{"a": {1}}, Only: &cell{}}

	if n := testing.AllocsPerRun(10, func() {
		if err := schema.Reloads(k, v, nil); err != nil {
			t.Fatal(err)
		}
	}); n > 0 {
		t.Errorf("Reloads makes %v allocations, want none", n)
	}
}
