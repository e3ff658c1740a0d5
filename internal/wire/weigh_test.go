package wire_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

type load struct {
	Name  string
	Lines []string
	By    map[int64][]byte
	Next  *load
	At    time.Time
	Price float64
	Spots [3]point
	notes []byte
}

// The estimate is within a few percent for fully sampled values, and for uniform values of any size.
func TestWeigh(t *testing.T) {
	t.Parallel()

	large := load{Name: "large", By: map[int64][]byte{}, At: time.Unix(1, 0), notes: make([]byte, 1<<20)}
	for i := range int64(100_000) {
		large.Lines = append(large.Lines, strings.Repeat("x", int(20+i%3)))
		large.By[i*1000] = make([]byte, 30)
	}

	small := load{Name: "small", Lines: []string{"one", "two"}, By: map[int64][]byte{-7: {1}}, Next: &load{Name: "other"}, Price: 1.5}

	for _, v := range []any{&large, &small, &load{}, &point{X: 70000}} {
		b, err := wire.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}

		if got := wire.Weigh(v, 1000); got < len(b)*8/10 || got > len(b)*12/10+8 {
			t.Errorf("Weigh(a %T of %d bytes) = %d", v, len(b), got)
		}
	}
}

// A value that contains itself, which cannot be encoded, does not hold anybody up.
func TestWeighEndless(t *testing.T) {
	t.Parallel()

	type ring struct{ Left, Right *ring }

	r := &ring{}
	r.Left, r.Right = r, r

	if got := wire.Weigh(r, 1000); got < 1000 {
		t.Errorf("Weigh(a ring) = %d, want more than 1000 values", got)
	}
}

func TestWeighNothing(t *testing.T) {
	t.Parallel()

	for _, v := range []any{nil, 7, (*point)(nil), new(error)} {
		if got := wire.Weigh(v, 1000); got != 0 {
			t.Errorf("Weigh(%T) = %d, want 0", v, got)
		}
	}
}

func BenchmarkWeigh(b *testing.B) {
	v := &load{Name: "a", Lines: make([]string, 20), By: map[int64][]byte{1: {1}, 2: {2}}}
	b.ReportAllocs()

	for b.Loop() {
		wire.Weigh(v, 1000)
	}
}
