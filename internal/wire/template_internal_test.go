package wire

import (
	"bytes"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
)

type (
	fixedInner struct {
		Name  string
		ID    [4]byte
		Bytes []byte
		Note  string `msgpack:",omitempty"`
	}
	fixedEmbedded struct{ Small uint8 }

	fixed struct {
		fixedEmbedded

		Count  uint64
		Signed int16
		On     bool
		Share  float32
		Inner  fixedInner
		None   [0]byte
		Base   uint32 `msgpack:",omitempty"`
		Ending struct{}
	}

	// A traversed is encoded like fixed. The tests take its templates away.
	traversed fixed
)

func fixedSamples() []fixed {
	return []fixed{
		{},
		{fixedEmbedded: fixedEmbedded{127}, Count: 128, Signed: -1, On: true, Share: 0.5, Inner: fixedInner{Name: "é", Bytes: []byte{}}},
		{Count: math.MaxUint64, Signed: math.MinInt16, Inner: fixedInner{strings.Repeat("x", 32), [4]byte{1, 2, 3, 4}, []byte{5}, ""}},
		{Base: 1},
		{Inner: fixedInner{Note: "set"}},
		{Inner: fixedInner{Name: "\xff"}},
	}
}

func templatesOf(t *testing.T, v any) *templates {
	t.Helper()

	p, err := planOf(reflect.TypeOf(v))
	if err != nil {
		t.Fatal(err)
	}

	return p.templates
}

// Templates write the bytes of the traversal, and accept and refuse what it does.
func TestTemplatesAgreeWithTraversal(t *testing.T) {
	t.Parallel()

	p, err := compile(reflect.TypeFor[traversed]())
	if err != nil {
		t.Fatal(err)
	}

	p.templates = nil

	for _, v := range fixedSamples() {
		for _, anyText := range []bool{false, true} {
			got, err := marshal([]byte("kept"), &v, anyText)
			want, wantErr := marshal([]byte("kept"), new(traversed(v)), anyText)

			if !bytes.Equal(got, want) || ClassOf(err) != ClassOf(wantErr) {
				t.Fatalf("%+v: encoded as %x, %v; want %x, %v", v, got, err, want, wantErr)
			}
		}

		b, _ := AppendState(nil, &v)
		decodesAlike(t, append(slices.Clone(b), 0), Limits{})

		for n := range len(b) + 1 {
			for _, l := range []Limits{{Bytes: n}, {Depth: n}, {Elements: n}, {Values: n}, {Key: n}, {Decoded: n}, {AnyText: true}} {
				decodesAlike(t, b, l)
			}

			decodesAlike(t, b[:n], Limits{})
		}

		for i := range b {
			changed := slices.Clone(b)

			for c := range 256 {
				changed[i] = byte(c)
				decodesAlike(t, changed, Limits{})
			}
		}
	}
}

func decodesAlike(t *testing.T, b []byte, l Limits) {
	t.Helper()

	var (
		got  fixed
		want traversed
	)

	err, wantErr := Unmarshal(b, &got, l), Unmarshal(b, &want, l)
	x, _ := AppendState(nil, new(traversed(got))) // NaN equals itself only as bytes
	y, _ := AppendState(nil, &want)

	if !bytes.Equal(x, y) || ClassOf(err) != ClassOf(wantErr) {
		t.Fatalf("%x within %+v: decoded as %+v, %v; want %+v, %v", b, l, got, err, want, wantErr)
	}
}

func TestTemplatesHandleTheCommonCase(t *testing.T) {
	t.Parallel()

	ts := templatesOf(t, fixed{})

	for _, v := range fixedSamples()[:3] {
		e := getEncoder()
		e.out, e.anyText = nil, false

		if !ts.encode(e, reflect.ValueOf(v)) {
			t.Fatalf("%+v was not encoded by its template", v)
		}

		d := getDecoder(&decoding{b: e.out, budget: len(e.out), limits: Limits{}.withDefaults(0)})
		if !ts.decode(d, reflect.ValueOf(new(fixed)).Elem()) {
			t.Errorf("%+v was not decoded by its template", v)
		}
	}
}

// A service may use a skipped field, such as a lock, while its value is encoded.
func TestTemplatesDoNotCopySkippedFieldsOfStates(t *testing.T) {
	t.Parallel()

	type state struct {
		A, B, C int
		Inner   struct {
			D     int
			Cache int `msgpack:"-"`
		}
	}

	e := getEncoder()
	e.anyText = true

	if templatesOf(t, state{}).encode(e, reflect.ValueOf(state{})) {
		t.Error("the state was copied")
	}
}
