package schema_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
)

type (
	crateV1 struct {
		Name  string
		Old   map[string]int64
		Lines []string `msgpack:",omitempty"`
		Empty []byte   `msgpack:",omitempty"`
		Grid  *addressV1
	}

	crateV3 struct {
		Label string
		Lines []string `msgpack:",omitempty"`
		Blank []byte   `msgpack:",omitempty"`
		Place *addressV1
		Weigh float64
		Kinds []string
	}
)

// slow is an op that does nothing, and of which the engine knows nothing: it has
// to take the state apart.
type slow struct{}

func (slow) Up(*schema.Ctx, *schema.Doc) error           { return nil }
func (slow) Down(*schema.Ctx, *schema.Doc) error         { return nil }
func (slow) Shape(schema.Fields, schema.Direction) error { return nil }
func (slow) Doc() schema.OpDoc                           { return schema.OpDoc{Text: "do nothing"} }
func crateKind(l schema.Limits, more ...schema.Op) schema.Schema {
	return schema.MustDefine[crateV3]("crate", 3, schema.Was[crateV1](1), schema.WithLimits(l),
		schema.Lens(1, "A note.", append(more,
			schema.Rename("Name", "Label"), schema.Rename("Empty", "Blank"), schema.Add("Weigh", 0.5), schema.Drop("Old", map[string]int64(nil)))...),
		schema.Lens(2, "A note.", append(more, schema.Rename("Grid", "Place"), schema.Add("Kinds", []string{"a"}))...))
}

// Steps that only move fields go a short way, which gives what the long one
// gives, for good bytes and for bad ones.
func TestShortWayEqualsLongWay(t *testing.T) {
	for _, l := range []schema.Limits{{}, {Bytes: 200, Depth: 3, Elements: 30, Values: 40, Key: 4}} {
		short, long := crateKind(l), crateKind(l, slow{})

		rapid.Check(t, func(t *rapid.T) {
			from, to := schema.Version(1), schema.Version(rapid.IntRange(2, 3).Draw(t, "to"))
			b := must[[]byte](t)(schema.MustDefine[crateV1]("crate", 1).Encode(rapid.Make[crateV1]().Draw(t, "v1")))

			if rapid.Bool().Draw(t, "down") {
				from, to = 3, from
				b = must[[]byte](t)(schema.MustDefine[crateV3]("crate", 1).Encode(rapid.Make[crateV3]().Draw(t, "v3")))
			}

			for range rapid.IntRange(0, 2).Draw(t, "damages") {
				b = bytes.Clone(b)
				b[rapid.IntRange(0, len(b)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "junk")
			}

			got, err := short.Migrate(nil, b, from, to)
			want, wantErr := long.Migrate(nil, b, from, to)

			if !bytes.Equal(got, want) || (err == nil) != (wantErr == nil) || (err != nil && err.Error() != wantErr.Error()) {
				t.Fatalf("%d -> %d of %x\n= %x, %v\nwant %x, %v", from, to, b, got, err, want, wantErr)
			}
		})
	}
}

type (
	lineV1 struct {
		Price int32
		Note  string `msgpack:",omitempty"`
		Old   bool
	}
	lineV3 struct {
		Cost  int64
		Note  []string `msgpack:",omitempty"`
		Stock uint8
	}
	orderV1 struct {
		Count int8 `msgpack:",omitempty"`
		Lines []*lineV1
		ByKey map[int16]lineV1 `msgpack:",omitempty"`
		Best  *lineV1
		Deep  struct{ Line lineV1 }
	}
	orderV3 struct {
		Count int64 `msgpack:",omitempty"`
		Items []*lineV3
		ByKey map[int16]lineV3 `msgpack:",omitempty"`
		Best  *lineV3
		Deep  struct{ Line lineV3 }
		Rank  int32
	}
)

func orderKind(more ...schema.Op) schema.Schema {
	note := schema.Convert("Note",
		func(s string) ([]string, error) { return strings.Fields(s), nil },
		func(l []string) (string, error) { return strings.Join(l, " "), nil })
	everywhere := func(list string, ops ...schema.Op) []schema.Op {
		return append([]schema.Op{
			schema.Each(list, ops...), schema.EachValue("ByKey", ops...), schema.In("Best", ops...), schema.In("Deep.Line", ops...),
		}, more...)
	}

	return schema.MustDefine[orderV3]("order", 3, schema.Was[orderV1](1),
		schema.Lens(1, "A note.", append(everywhere("Lines", schema.Widen[int32, int64]("Price"), note, schema.Drop("Old", true)),
			schema.Widen[int8, int16]("Count"), schema.Rename("Lines", "Items"), schema.Add("Rank", int8(7)))...),
		schema.Lens(2, "A note.", append(everywhere("Items", schema.Rename("Price", "Cost"), schema.Add("Stock", uint8(2))),
			schema.Widen[int16, int64]("Count"), schema.Widen[int8, int32]("Rank"))...))
}

// Conversions and nested ops are spliced too, with the same results, residue and errors.
func TestSplicedConversionsEqualLongWay(t *testing.T) {
	short, long := orderKind(), orderKind(slow{})
	v1 := schema.MustDefine[orderV1]("order", 1)

	rapid.Check(t, func(t *rapid.T) {
		from, to := schema.Version(1), schema.Version(rapid.IntRange(2, 3).Draw(t, "to"))
		b := must[[]byte](t)(v1.Encode(rapid.Make[orderV1]().Draw(t, "v1")))

		switch rapid.IntRange(0, 2).Draw(t, "source") {
		case 1: // most of these overflow on the way down
			from = 3
			to = to - 1
			b = must[[]byte](t)(short.Encode(rapid.Make[orderV3]().Draw(t, "v3")))
		case 2:
			from = 3
			to = to - 1
			b = must[[]byte](t)(long.Migrate(nil, b, 1, 3))
		}

		var (
			residue, wantResidue schema.Residue
			ctx, wantCtx         *schema.Ctx
		)

		if rapid.Bool().Draw(t, "residue") {
			ctx, wantCtx = &schema.Ctx{Residue: &residue}, &schema.Ctx{Residue: &wantResidue}
		}

		got, err := short.Migrate(ctx, b, from, to)
		want, wantErr := long.Migrate(wantCtx, b, from, to)

		if !bytes.Equal(got, want) || !bytes.Equal(residue, wantResidue) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("%d -> %d of %x\n= %x, %x, %v\nwant %x, %x, %v", from, to, b, got, residue, err, want, wantResidue, wantErr)
		}
	})

	b := must[[]byte](t)(v1.Encode(orderV1{Lines: slices.Repeat([]*lineV1{{Price: 1}}, 20)}))
	allocations := func(k schema.Schema) float64 {
		return testing.AllocsPerRun(10, func() { must[[]byte](t)(k.Migrate(nil, b, 1, 2)) })
	}

	if got, slower := allocations(short), allocations(long); got >= slower {
		t.Errorf("the steps take %v allocations, and %v the long way: they are not spliced", got, slower)
	}
}

// Import accepts what DecodeFrom accepts, and leads to the same value.
func TestImportEqualsDecodeFrom(t *testing.T) {
	spliced := orderKind()
	long := orderKind(slow{})
	encodings := 0

	rapid.Check(t, func(t *rapid.T) {
		from := schema.Version(rapid.IntRange(1, 3).Draw(t, "from"))
		b := must[[]byte](t)(schema.MustDefine[orderV1]("order", 1).Encode(rapid.Make[orderV1]().Draw(t, "v1")))
		b = bytes.Clone(must[[]byte](t)(long.Migrate(nil, b, 1, from)))

		for range rapid.IntRange(0, 2).Draw(t, "damages") {
			b[rapid.IntRange(0, len(b)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "junk")
		}

		want, wantErr := long.DecodeFrom(nil, b, from)

		encoded, got, err := spliced.Import(nil, b, from)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("Import(%x, %d) = %v, DecodeFrom = %v", b, from, err, wantErr)
		}

		if encoded != nil {
			got = must[any](t)(spliced.Decode(encoded))
			encodings++
		}

		if err == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("Import(%x, %d) = %+v, want %+v", b, from, got, want)
		}
	})

	if encodings == 0 {
		t.Error("Import decoded every state")
	}
}
