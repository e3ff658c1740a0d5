package schema

import "testing"

func TestConversionByNameMakesAddedMaps(t *testing.T) {
	t.Parallel()

	type (
		before struct{ N int64 }
		after  struct {
			N     int64
			By    map[string]int64
			Inner struct{ Seen map[int8]bool }
		}
	)

	older, newer := MustDefine[before]("page", 1), MustDefine[after]("page", 1)
	from, _ := older.Shape(1)
	to, _ := newer.Shape(1)
	b, _ := older.Encode(before{3})

	b, err := carry(b, cursor{n: from.n}, cursor{n: to.n})
	if err != nil {
		t.Fatal(err)
	}

	v, err := newer.Decode(b)
	if got, _ := v.(*after); err != nil || got.N != 3 || got.By == nil || got.Inner.Seen == nil {
		t.Errorf("the state is %#v, %v; want empty maps", v, err)
	}
}

func TestConversionByNameDropsAFloatThatOverflows(t *testing.T) {
	t.Parallel()

	type (
		before struct{ Small, Huge float64 }
		after  struct{ Small, Huge float32 }
	)

	older, newer := MustDefine[before]("page", 1), MustDefine[after]("page", 1)
	from, _ := older.Shape(1)
	to, _ := newer.Shape(1)
	b, _ := older.Encode(before{0.1, 1e300})

	b, err := carry(b, cursor{n: from.n}, cursor{n: to.n})
	if err != nil {
		t.Fatal(err)
	}

	v, err := newer.Decode(b)
	if got, _ := v.(*after); err != nil || *got != (after{Small: 0.1}) {
		t.Errorf("the state is %#v, %v; want only the small value", v, err)
	}

	if lost := compareByName(from.n, to.n).lost; len(lost) != 2 {
		t.Errorf("reported losses = %q, want one for each field", lost)
	}
}
