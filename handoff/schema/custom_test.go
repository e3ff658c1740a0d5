package schema_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"math/big"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/schema/redact"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestFamiliesRoundTrip(t *testing.T) {
	for _, f := range families() {
		t.Run(f.shape, func(t *testing.T) {
			shape := schema.History(f.kind)[2].Shape
			if parsed, err := schema.ParseShape("{V:" + f.shape + "}"); err != nil || !parsed.Equal(shape) {
				t.Errorf("the shape is %s, parsed %s, %v", shape, parsed, err)
			}

			for seed := range uint64(50) {
				want := f.draw(rand.New(rand.NewPCG(seed, 0)))
				b, ctx := surely(f.kind.Encode(want)), &schema.Ctx{Residue: new(schema.Residue)}

				ways := map[string]any{
					"decoded":   surely(f.kind.Decode(b)),
					"converted": surely(f.kind.DecodeFrom(nil, surely(f.kind.EncodeAs(nil, want, 2)), 2)),
					"residue":   surely(f.kind.DecodeFrom(ctx, surely(f.kind.EncodeAs(ctx, want, 1)), 1)),
					"section":   f.viaSection(t, want),
				}

				// Their standard JSON has no location, precision or dynamic type, and only one null.
				if !slices.Contains([]string{"time", "*gob(big.Float)", "map[string]any", "*codec{as:[]string}"}, f.shape) {
					ways["JSON"] = surely(f.kind.DecodeJSON(surely(f.kind.EncodeJSON(want))))
					ways["older JSON"] = surely(f.kind.DecodeJSONFrom(surely(f.kind.EncodeJSONAs(want, 2)), 2))
				}

				for way, got := range ways {
					if !cmp.Equal(want, got, sameValue) || !bytes.Equal(b, surely(f.kind.Encode(got))) {
						t.Fatalf("seed %d, %s: value or bytes differ (-want +got):\n%s", seed, way, cmp.Diff(want, got, sameValue))
					}
				}

				if err := errors.Join(schema.Survives(f.kind, want, b, schema.Everything), wire.Check(want, 1e6)); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}

				if captured, _, err := redact.State(f.kind, b); err != nil || bytes.Contains(captured, []byte("secret")) {
					t.Fatalf("seed %d: redacted to %q, %v", seed, captured, err)
				}
			}
		})
	}
}

func TestFamiliesKeepTheirBytes(t *testing.T) {
	var all []byte

	for _, f := range families() {
		for seed := range uint64(4) {
			all = append(all, surely(f.kind.Encode(f.draw(rand.New(rand.NewPCG(seed, 0)))))...)
		}
	}

	wiretest.Golden(t, "families", all)
}

type writeOnly struct{ N int }

func (writeOnly) MarshalBinary() ([]byte, error) { return nil, nil }

func TestReferencePageListsTheTypes(t *testing.T) {
	page := string(surely(os.ReadFile("../../docs/reference/state-types.md")))
	rows := func(heading string) (names []string) {
		_, text, _ := strings.Cut(page, "\n## "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n## ")

		for _, row := range strings.Split(text, "\n| ")[2:] {
			name, _, _ := strings.Cut(row, " |")
			names = append(names, name)
		}

		return names
	}

	var supported []string
	for _, f := range families() {
		supported = append(supported, f.row)
	}

	if diff := cmp.Diff(slices.Compact(supported), rows("Supported")); diff != "" {
		t.Errorf("supported types (-tested +listed):\n%s", diff)
	}

	type duplicate struct {
		cell

		X int
	}

	refused := map[string]struct {
		shape  func() (schema.Shape, error)
		advice string
	}{
		"Unexported fields":                                                   {schema.ShapeFor[strings.Builder], "schema.CodecFor"},
		"Interfaces without variants":                                         {schema.ShapeFor[[]error], "schema.Variants"},
		"Channels, functions, pointers to locks":                              {schema.ShapeFor[chan int], "schema.AfterLoad"},
		"A marshaler without its unmarshaler":                                 {schema.ShapeFor[writeOnly], "Add the other"},
		"Map keys with floats, times, pointers or interfaces":                 {schema.ShapeFor[map[boxed[time.Time]]int], "Unix time"},
		"Complex numbers":                                                     {schema.ShapeFor[complex64], "schema.CodecFor"},
		"Pointers to pointers, slices, maps or interfaces; embedded pointers": {schema.ShapeFor[[]*any], "Remove the pointer"},
		"Two fields with the same encoded name":                               {schema.ShapeFor[duplicate], "two fields"},
	}

	if diff := cmp.Diff(slices.Sorted(maps.Keys(refused)), slices.Sorted(slices.Values(rows("Refused")))); diff != "" {
		t.Errorf("refused types (-tested +listed):\n%s", diff)
	}

	for row, r := range refused {
		_, err := r.shape()
		mentions(t, row, err, r.advice)
	}
}

func mentions(t *testing.T, what string, err error, text string) {
	t.Helper()

	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want an error with %q", what, err, text)
	}
}

func TestCodecFaultsAreErrors(t *testing.T) {
	k := schema.MustDefine[boxed[label]]("label", 1)

	for _, fault := range []string{"encode fails", "encode panics", "decode fails", "decode panics"} {
		b, err := k.Encode(boxed[label]{label{fault}})
		if err == nil {
			_, err = k.Decode(b)
		}

		mentions(t, fault, err, fault)
	}

	cycle := map[string]any{}
	cycle["self"] = cycle

	for text, v := range map[string]any{"contains itself": cycle, "is not a variant": cell{}} {
		_, err := schema.MustDefine[boxed[any]]("any", 1).Encode(boxed[any]{v})
		mentions(t, "Encode", err, text)
		mentions(t, "Check", wire.Check(&v, 1e6), text)
	}
}

func TestDeclarationsAreChecked(t *testing.T) {
	type used struct{ N int }

	schema.MustDefine[used]("used", 1)

	for text, part := range map[string]schema.Part{
		"same way everywhere":     schema.Variants(map[string]expression{"cell": cell{}}),
		"same Go type":            schema.Variants(map[string]expression{"a": cell{}, "b": cell{}}),
		"non-nil example":         schema.Variants(map[string]expression{"a": nil}),
		"not a named interface":   schema.Variants(map[string]any{"a": 1}),
		"before its first use":    schema.CodecFor(func(*used) (int, error) { return 0, nil }, func(int, *used) error { return nil }),
		"but the current type is": schema.AfterLoad(func(*used) error { return nil }),
	} {
		_, err := schema.Define[cell]("cell", 1, part)
		mentions(t, "Define", err, text)
	}
}

func TestPromotedMarshalerDropsNoField(t *testing.T) {
	type host struct {
		netip.Addr

		Port int
	}

	k, want := schema.MustDefine[host]("host", 1), host{netip.IPv6Loopback(), 80}
	if got := surely(k.Load(surely(k.Encode(want)), 1)); *got != want {
		t.Errorf("got %#v, want %#v", *got, want)
	}
}

func TestSectionCopiesCustomValues(t *testing.T) {
	type entry struct {
		N *big.Int
		A any
		F foreign
	}

	var m section.Map[int, entry]

	fresh := func() entry { return entry{big.NewInt(1), []int{1}, foreign{[]string{"a"}}} }
	e := fresh()
	m.Set(0, e)
	e.N.Bits()[0] = 2
	e.A.([]int)[0] = 2
	e.F.parts[0] = "b"

	if got, _ := m.Get(0); !cmp.Equal(got, fresh(), sameValue) {
		t.Errorf("the entry changed with the original: %v", got)
	}
}

func TestCustomJSON(t *testing.T) {
	type message struct {
		cell

		E    expression   `json:"e"`
		Link *url.URL     `json:"link,omitempty"`
		Grid map[cell]int `json:"grid,omitempty"`
		F    foreign      `json:"f,omitzero"`
	}

	k := schema.MustDefine[message]("message", 1)

	for _, text := range []string{
		`{"X":1,"Y":2,"e":null}`,
		`{"X":0,"Y":0,"e":{"not":{"Of":{"cell":{"X":1,"Y":0}}}},"link":"/?a&b","grid":[{"key":{"X":1,"Y":2},"value":3}],"f":["a"]}`,
	} {
		if got := surely(k.EncodeJSON(surely(k.DecodeJSON([]byte(text))))); string(got) != text {
			t.Errorf("%s became %s", text, got)
		}
	}

	for text, want := range map[string]string{
		`{"e":{"other":{}}}`:       "one of the keys cell, not",
		`{"e":{"cell":{"Z":1}}}`:   `unknown field "Z"`,
		`{"e":{"cell":{"X":"a"}}}`: "e.cell.X",
		`{"grid":[{},{}]}`:         "same key",
		`{"e":` + strings.Repeat(`{"not":{"Of":`, 40) + "null" + strings.Repeat("}}", 40) + "}": "nested more than",
	} {
		_, err := k.DecodeJSON([]byte(text))
		mentions(t, text, err, want)
	}
}

// Each input is offered bare, as a variant, and inside the binary of a marshaler or a key.
func TestHostileInputForCustomTypes(t *testing.T) {
	type target struct {
		A any
		P packed
		K map[cell]int
		L [][33]int64
	}

	k := schema.MustDefine[target]("target", 1)

	for _, input := range []string{
		"\xdd\xff\xff\xff\xff", "\xdf\xff\xff\xff\xff", "\xc6\xff\xff\xff\xff", "\xdb\xff\xff\xff\xff", "\xdd\x04\x00\x00\x00",
		strings.Repeat("\x91", 1e6) + "\xc0", strings.Repeat("\x91", 8e6) + "\xc0", "\xdd\x00\x10\x00\x00" + strings.Repeat("\xc0", 1<<20),
	} {
		bin := string(binary.BigEndian.AppendUint32([]byte{0xc6}, uint32(len(input)))) + input

		for _, field := range []string{"A" + input, "A\x92\xa4list" + input, "L" + input, "?" + input, "P" + bin, "K\x81" + bin + "\x01"} {
			var before, after runtime.MemStats

			runtime.ReadMemStats(&before)
			_, err := k.Decode([]byte("\x81\xa1" + field))
			runtime.ReadMemStats(&after)

			if used := after.TotalAlloc - before.TotalAlloc; err == nil || used >= 64<<20 {
				t.Errorf("Decode(%.16q) = %v after allocating %d bytes", field, err, used)
			}
		}
	}
}

// FuzzFamilies covers every custom decoder in msgpack and JSON, and the shape parser.
func FuzzFamilies(f *testing.F) {
	all := families()

	for i, x := range all {
		v := x.draw(rand.New(rand.NewPCG(1, 0)))
		f.Add(uint8(i), surely(x.kind.Encode(v)))
		f.Add(uint8(i), surely(x.kind.EncodeJSON(v)))
		f.Add(uint8(i), []byte(x.shape))
	}

	f.Fuzz(func(t *testing.T, i uint8, b []byte) {
		x := all[int(i)%len(all)]

		if s, err := schema.ParseShape(string(b)); err == nil && s.String() != string(b) {
			t.Fatalf("ParseShape = %s", s)
		}

		for _, decode := range []func([]byte) (any, error){x.kind.Decode, x.kind.DecodeJSON} {
			v, err := decode(b)
			if err != nil {
				if e, ok := errors.AsType[*schema.Error](err); !ok || (e.Class == schema.ClassPanic && e.Err.Error() != "decode panics") {
					t.Fatalf("decoding = %v", err)
				}

				continue
			}

			encoded, err := wire.AppendState(nil, v)
			if err == nil {
				err = wire.Unmarshal(encoded, x.kind.New(), wire.TransferLimits())
			}

			if err != nil && wire.ClassOf(err) != wire.Codec { // a marshaler need not accept its own output
				t.Fatalf("an accepted value does not round-trip: %v", err)
			}
		}
	})
}
