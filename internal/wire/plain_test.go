package wire_test

import (
	"math"
	"math/big"
	"reflect"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

type plainValue struct {
	Array    [2]int
	A, B     []int
	Raw      []byte
	Nested   map[string][]int
	Other    map[string][]int
	At       time.Time
	Optional map[string]int `msgpack:",omitempty"`
	Ratio    float64        `msgpack:",omitempty"`
}

func TestPlainTypes(t *testing.T) {
	t.Parallel()

	type (
		tree    struct{ Children []tree }
		skipped struct {
			N     int
			Cache int `msgpack:"-"`
		}
	)

	for typ, want := range map[reflect.Type]bool{
		reflect.TypeFor[plainValue]():          true,
		reflect.TypeFor[tree]():                false,
		reflect.TypeFor[map[string]skipped]():  false,
		reflect.TypeFor[struct{ N, n int }]():  false,
		reflect.TypeFor[struct{ P []*int }]():  false,
		reflect.TypeFor[struct{ N big.Int }](): false,
	} {
		if got := wire.Plain(typ); got != want {
			t.Errorf("Plain(%v) = %v", typ, got)
		}
	}
}

func TestCensus(t *testing.T) {
	t.Parallel()

	var census wire.Census

	for name, tc := range map[string]struct {
		change func(*plainValue)
		want   bool
	}{
		"separate":               {func(v *plainValue) { v.B = []int{1} }, true},
		"empty, but not omitted": {func(v *plainValue) { *v = plainValue{A: []int{}, B: []int{}, Raw: []byte{}, Other: map[string][]int{}} }, true},
		"overlapping lists":      {func(v *plainValue) { v.B = v.A[1:] }, false},
		"shared capacity":        {func(v *plainValue) { v.A, v.B = v.A[:0], v.A[1:] }, false},
		"list in a map":          {func(v *plainValue) { v.B = v.Nested["a"] }, false},
		"list in an array":       {func(v *plainValue) { v.B = v.Array[:] }, false},
		"shared map":             {func(v *plainValue) { v.Other = v.Nested }, false},
		"omitted empty map":      {func(v *plainValue) { v.Optional = map[string]int{} }, false},
		"omitted sign":           {func(v *plainValue) { v.Ratio = math.Copysign(0, -1) }, false},
		"too large":              {func(v *plainValue) { v.B = make([]int, 100) }, false},
	} {
		v := &plainValue{A: []int{1, 2}, Nested: map[string][]int{"a": {3}, "b": nil}}
		tc.change(v)

		if got := census.Take(v, 100); got != tc.want {
			t.Errorf("%s: Take = %v", name, got)
		}

		var decoded plainValue

		b, err := wire.AppendState(nil, v)
		if err == nil {
			err = wire.Unmarshal(b, &decoded, wire.TransferLimits())
		}

		if err != nil || (tc.want && !reflect.DeepEqual(v, &decoded)) {
			t.Errorf("%s: decoded %#v, %v; want %#v", name, decoded, err, v)
		}
	}
}
