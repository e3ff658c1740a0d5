package schema_test

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
)

// goes checks that the ops lead from older to newer, to the byte, and from there
// to back. The shape that they derive for the older version must be its own.
func goes[A, B any](t *testing.T, name string, older A, newer B, back A, ops ...schema.Op) {
	t.Helper()

	lens := schema.Lens(1, "A note.", ops...)

	k, err := schema.Define[B]("k", 2, lens, schema.Was[A](1))
	if err != nil {
		t.Errorf("%s: %v", name, err)

		return
	}

	converts(t, name, k, schema.MustDefine[B]("k", 2, lens), schema.MustDefine[A]("k", 1), older, newer, back)
}

// converts is goes for a kind, for what the ops alone say of it, and for its first
// version.
func converts(t *testing.T, name string, k, derived, old schema.Schema, older, newer, back any) {
	t.Helper()

	if err := derived.Check(1, old.Manifest().Fingerprints[0]); err != nil {
		t.Errorf("%s: the shape that is derived: %v", name, err)
	}

	sent := must[[]byte](t)(old.Encode(older))

	up := must[[]byte](t)(k.Migrate(nil, sent, 1, 2))
	if want := must[[]byte](t)(k.Encode(newer)); !bytes.Equal(up, want) {
		t.Errorf("%s: up it is %x, want %x", name, up, want)
	}

	down := must[[]byte](t)(k.Migrate(nil, up, 2, 1))
	if want := must[[]byte](t)(old.Encode(back)); !bytes.Equal(down, want) {
		t.Errorf("%s: down it is %x, want %x", name, down, want)
	}
}

type (
	place   struct{ Street, City string }
	placeV2 struct {
		Road string
		City string
		Zip  int32 `msgpack:",omitempty"`
	}
)

func nameOf(p struct{ First, Last string }) (string, error) { return p.First + " " + p.Last, nil }

func partsOf(name string) (struct{ First, Last string }, error) {
	first, last, _ := strings.Cut(name, " ")

	return struct{ First, Last string }{first, last}, nil
}

func TestOpsOnValues(t *testing.T) {
	type (
		narrow struct{ N int32 }
		wide   struct{ N int64 }
		text   struct{ N string }
		list   struct{ N []string }
		parts  struct{ First, Last string }
	)

	goes(t, "widen", narrow{-5}, wide{-5}, narrow{-5}, schema.Widen[int32, int64]("N"))
	goes(t, "narrow", wide{7}, narrow{7}, wide{7}, schema.Narrow[int64, int32]("N"))
	goes(t, "enum", narrow{2}, text{"two"}, narrow{2}, schema.Enum("N", map[int32]string{1: "one", 2: "two"}, "many", 0))
	goes(t, "enum, no partner", narrow{9}, text{"many"}, narrow{0}, schema.Enum("N", map[int32]string{1: "one"}, "many", 0))
	goes(t, "wrap", text{"a"}, list{[]string{"a"}}, text{"a"}, schema.Wrap[string]("N"))
	goes(t, "head", list{[]string{"a", "b"}}, text{"a"}, list{[]string{"a"}}, schema.Head[string]("N"))
	goes(t, "head of nothing", list{}, text{}, list{[]string{""}}, schema.Head[string]("N"))
	goes(t, "split", text{"Ada King"}, parts{"Ada", "King"}, text{"Ada King"}, schema.Split("N", partsOf, nameOf))
	goes(t, "merge", parts{"Ada", "King"}, text{"Ada King"}, parts{"Ada", "King"}, schema.Merge("N", nameOf, partsOf))
	goes(t, "add from", parts{"Ada", "King"}, struct{ First, Last, N string }{"Ada", "King", "A"}, parts{"Ada", "King"},
		schema.AddFrom("N", func(d *schema.Doc) (string, error) {
			first, err := schema.Get[string](d, "First")

			return first[:1], err
		}))
}

func TestOpsOnStructs(t *testing.T) {
	type (
		flat struct {
			N            int8
			Street, City string
		}
		nested struct {
			N    int8
			Home place
		}
		lists    struct{ L []place }
		maps     struct{ M map[string]*place }
		numbered struct{ M map[int64]place }
		deep     struct{ A struct{ B *place } }
		deepV2   struct{ A struct{ B *placeV2 } }
	)

	move := []schema.Op{schema.Rename("Street", "Road"), schema.Add("Zip", int32(0))}
	home, moved := place{"S", "C"}, placeV2{Road: "S", City: "C"}

	goes(t, "nest", flat{1, "S", "C"}, nested{1, home}, flat{1, "S", "C"}, schema.Nest("Home", "City", "Street"))
	goes(t, "hoist", nested{1, home}, flat{1, "S", "C"}, nested{1, home}, schema.Hoist("Home", "City", "Street"))
	goes(t, "in", nested{1, home}, struct {
		N    int8
		Home placeV2
	}{1, moved}, nested{1, home}, schema.In("Home", move...))
	goes(t, "in, deep", deep{struct{ B *place }{&home}}, deepV2{struct{ B *placeV2 }{&moved}}, deep{struct{ B *place }{&home}}, schema.In("A.B", move...))
	goes(t, "in, nil", deep{}, deepV2{}, deep{}, schema.In("A.B", move...))
	goes(t, "each", lists{[]place{home, {}}}, struct{ L []placeV2 }{[]placeV2{moved, {}}}, lists{[]place{home, {}}}, schema.Each("L", move...))
	goes(t, "each of nothing", lists{}, struct{ L []placeV2 }{}, lists{}, schema.Each("L", move...))
	goes(t, "each value", maps{map[string]*place{"a": &home, "b": nil}}, struct{ M map[string]*placeV2 }{map[string]*placeV2{"a": &moved, "b": nil}},
		maps{map[string]*place{"a": &home, "b": nil}}, schema.EachValue("M", move...))
	goes(t, "each value, by number", numbered{map[int64]place{-1: home, 300: {}, 7: home}},
		struct{ M map[int64]placeV2 }{map[int64]placeV2{-1: moved, 300: {}, 7: moved}},
		numbered{map[int64]place{-1: home, 300: {}, 7: home}}, schema.EachValue("M", move...))
	goes(t, "marks", lists{[]place{home}}, lists{[]place{home}}, lists{[]place{home}}, schema.KeyBy("L", "Street"))
	goes(t, "group", flat{1, "S", "C"}, flat{1, "S", "C"}, flat{1, "S", "C"}, schema.Group("Street", "City"))
}

// An op refuses a state that it cannot convert without loss, and names the field.
func TestOpsRefuseStates(t *testing.T) {
	type wide struct{ L []struct{ N float64 } }

	k := schema.MustDefine[wide]("k", 2, schema.Lens(1, "A note.", schema.Each("L", schema.Widen[int8, float64]("N"))))

	for _, n := range []float64{128, 0.5, math.NaN(), math.Inf(1), math.Copysign(0, -1)} {
		_, err := k.Save(&wide{L: []struct{ N float64 }{{1}, {n}}}, 1)
		if e := asError(t, err); e.Class != schema.ClassTransform || e.Path != "L[1].N" || !strings.Contains(e.Error(), "overflows int8") {
			t.Errorf("Save(%v as int8) = %v, want it refused at L[1].N", n, err)
		}
	}

	cut := schema.MustDefine[struct{ N uint8 }]("k", 2, schema.Lens(1, "A note.", schema.Narrow[int64, uint8]("N")))
	b := must[[]byte](t)(schema.MustDefine[struct{ N int64 }]("k", 1).Encode(struct{ N int64 }{-1}))

	if _, err := cut.Load(b, 1); asError(t, err).Class != schema.ClassTransform {
		t.Errorf("Load(-1 as uint8) = %v, want it refused", err)
	}

	no := schema.MustDefine[struct{ N, F int64 }]("k", 2, schema.Lens(1, "A note.",
		schema.AddFrom("F", func(*schema.Doc) (int64, error) { return 0, errors.New("no") })))
	if _, err := no.Load(b, 1); asError(t, err).Path != "F" {
		t.Errorf("Load with a function that fails = %v, want it refused at F", err)
	}
}

// A list that is longer than allowed is not taken apart.
func TestEachIsBounded(t *testing.T) {
	k := schema.MustDefine[struct{ L []placeV2 }]("k", 2, schema.Lens(1, "A note.",
		schema.Each("L", schema.Rename("Street", "Road"), schema.Add("Zip", int32(0)))))

	b := append([]byte{0x81, 0xa1, 'L', 0xdd, 0, 1, 0, 1}, bytes.Repeat([]byte{0xc0}, 65_537)...)

	_, err := k.Migrate(nil, b, 1, 2)
	if e := asError(t, err); e.Class != schema.ClassLimit || e.Path != "L" {
		t.Errorf("Migrate of 65,537 elements = %v, want the limit at L", err)
	}

	for name, hostile := range map[string][]byte{
		"no list":                      {0x81, 0xa1, 'L', 0x01},
		"a list that ends":             {0x81, 0xa1, 'L', 0x92, 0x80},
		"an element that is no struct": {0x81, 0xa1, 'L', 0x91, 0x01},
		"an unknown field":             {0x81, 0xa1, 'L', 0x91, 0x81, 0xa1, 'q', 0x01},
	} {
		if _, err := k.Migrate(nil, hostile, 1, 2); asError(t, err).Class != schema.ClassDecode {
			t.Errorf("%s: %v, want it refused", name, err)
		}
	}
}

func TestOpsRefuseShapes(t *testing.T) {
	type tree struct {
		Name string
		Kids []tree
	}

	type state struct {
		N    int32
		S    string
		Home place
		Opt  place `msgpack:",omitempty"`
		Ptr  *place
		L    []place
		M    map[int8]place
		T    tree
	}

	for want, op := range map[string]schema.Op{
		"not every int32 fits in a int8":                       schema.Widen[int32, int8]("N"),
		"not every int32 fits in a float32":                    schema.Widen[int32, float32]("N"),
		"not every int64 fits in a int32":                      schema.Narrow[int32, int64]("N"),
		"field N is int32, but the op expects int8":            schema.Narrow[int8, int8]("N"),
		"the mapping is empty":                                 schema.Enum("N", map[int32]int32{}, 0, 0),
		"two values map to the same value":                     schema.Enum("N", map[int32]int32{1: 3, 2: 3}, 0, 0),
		"both functions are required":                          schema.Split("S", partsOf, nil),
		"the parts must be the fields of a struct, not string": schema.Split("S", same[string], same[string]),
		"part A must not have omitempty": schema.Merge("S", func(struct {
			A string `msgpack:",omitempty"`
		},
		) (string, error) {
			return "", nil
		}, func(string) (s struct {
			A string `msgpack:",omitempty"`
		}, err error,
		) {
			return s, nil
		}),
		"field Home already exists":               schema.Nest("Home", "N"),
		"list the fields to move":                 schema.Nest("X"),
		"struct Home has additional fields: City": schema.Hoist("Home", "Street"),
		"field Ptr may be nil: use Convert":       schema.Hoist("Ptr", "Street", "City"),
		"field N is int32, which does not contain structs in the form that this op requires": schema.In("N"),
		"field Opt has omitempty, which nested ops do not support: use Convert":              schema.In("Opt"),
		"field L is []schema_test.place, which does not contain structs":                     schema.In("L"),
		"field M is map[int8]schema_test.place, which does not contain structs":              schema.In("M"),
		"field T is recursive, which ops do not support":                                     schema.In("T"),
		"in Home: rename Q to R (up): rename Q to R (up): field Q does not exist":            schema.In("Home", schema.Rename("Q", "R")),
		"the elements of L have no field Q":                                                  schema.KeyBy("L", "Q"),
		"a group needs at least two fields":                                                  schema.Group("N"),
		"keep together N, Q (up): field Q does not exist":                                    schema.Group("N", "Q"),
		"a function that computes the field is required":                                     schema.AddFrom[string]("A", nil),
	} {
		_, err := schema.Define[state]("k", 2, schema.Lens(1, "A note.", op), schema.Was[state](1))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Define() = %v, want it to say %q", err, want)
		}
	}
}

// The error for an undeclared change suggests the missing op.
func TestProposedOps(t *testing.T) {
	type v1 struct {
		Wide int64
		One  string
		Many []int32
		L    []place
		M    map[string]place
		Home place
	}

	type v2 struct {
		Wide int32
		One  []string
		Many int32
		L    []placeV2
		M    map[string]placeV2
		Home placeV2
	}

	_, err := schema.Define[v2]("k", 2, schema.Lens(1, "A note."), schema.Was[v1](1))
	if err == nil {
		t.Fatal("Define() = nil error")
	}

	for _, want := range []string{
		`add schema.Narrow[int64, int32]("Wide") or schema.Convert("Wide", `,
		`add schema.Wrap[string]("One") or `,
		`add schema.Head[int32]("Many") or `,
		`step 1 -> 2: in field L: field Street (string) was removed without an op: if it was renamed, add schema.Rename("Street", "Road"); otherwise schema.Drop("Street", ""); wrap the op in schema.Each("L", ...)`,
		`step 1 -> 2: in field M: field Zip (int32) was added without an op: add schema.Add("Zip", int32(0)), or schema.Rename if it was renamed; wrap the op in schema.EachValue("M", ...)`,
		`wrap the op in schema.In("Home", ...)`,
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("Define() =\n%v\nwant it to say\n%s", err, want)
		}
	}
}
