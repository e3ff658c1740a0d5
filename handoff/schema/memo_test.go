package schema_test

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
)

type (
	rowV1 struct {
		Text  string
		Price int32
	}
	rowV2 struct {
		Text  string
		Price int64
		Mark  bool
	}
	sheetV1 struct {
		Visits int64
		Rows   []*rowV1
		ByKey  map[int16]rowV1
		Inner  struct{ Rows []rowV1 }
		Words  []string
		Essay  string
	}
	sheetV2 struct {
		Visits int64
		Lines  []*rowV2
		ByKey  map[int16]rowV2
		Inner  struct{ Rows []rowV2 }
		Words  []string
		Essay  []byte
	}
)

// sheetKind counts the calls of its converters in calls.
func sheetKind(calls *int, more ...schema.Op) *schema.Kind[sheetV2] {
	row := []schema.Op{schema.Add("Mark", false), schema.Convert("Price",
		func(p int32) (int64, error) { return int64(p), nil },
		func(p int64) (int32, error) {
			*calls++
			if p > math.MaxInt32 {
				return 0, schema.ErrDoesNotFit
			}

			return int32(p), nil
		})}
	essay := schema.Convert("Essay",
		func(s string) ([]byte, error) { return []byte(s), nil },
		func(b []byte) (string, error) {
			*calls++

			return string(b), nil
		})

	return schema.MustDefine[sheetV2]("sheet", 2, schema.Was[sheetV1](1), schema.Lens(1, "A note.", append(more, essay,
		schema.Each("Rows", row...), schema.EachValue("ByKey", row...), schema.In("Inner", schema.Each("Rows", row...)),
		schema.Rename("Rows", "Lines"))...)).ForTransfer()
}

func newSheet(rows int) *sheetV2 {
	s := &sheetV2{ByKey: map[int16]rowV2{}, Essay: bytes.Repeat([]byte("essay "), 3*rows)}

	for i := range rows {
		row := rowV2{Text: fmt.Sprint(strings.Repeat("text ", 12), i%7), Price: int64(i % 7)}
		s.Lines, s.Inner.Rows = append(s.Lines, new(row)), append(s.Inner.Rows, row)
		s.ByKey[int16(i)], s.Words = row, append(s.Words, row.Text)
	}

	return s
}

func editSheet(t *rapid.T, s *sheetV2) {
	row := rowV2{
		Text: strings.Repeat("x", rapid.SampledFrom([]int{0, 40, 2000}).Draw(t, "text")), Mark: rapid.Bool().Draw(t, "mark"),
		Price: rapid.SampledFrom([]int64{0, 1, 2, 300, 70_000, 1 << 20, 1 << 40}).Draw(t, "price"),
	}
	from := rapid.IntRange(0, 80).Draw(t, "from")
	to := from + rapid.SampledFrom([]int{0, 1, 1, 30, 100}).Draw(t, "removed")

	switch rapid.IntRange(0, 6).Draw(t, "edit") {
	case 0:
		s.Lines = slices.Replace(s.Lines, min(from, len(s.Lines)), min(to, len(s.Lines)), &row, nil)
	case 1:
		s.Inner.Rows = slices.Replace(s.Inner.Rows, min(from, len(s.Inner.Rows)), min(to, len(s.Inner.Rows)), row)
	case 2:
		s.ByKey[int16(from)] = row
	case 3:
		delete(s.ByKey, int16(from))
	case 4:
		s.Words = slices.Replace(s.Words, min(from, len(s.Words)), min(to, len(s.Words)), row.Text)
	case 5:
		s.Essay = []byte(row.Text)
	default:
		*s = *newSheet(from)
	}
}

// A memo changes neither the bytes nor the residue nor the error of any conversion in a series.
func TestMemoEqualsLongWay(t *testing.T) {
	short, long := sheetKind(new(int)), sheetKind(new(int), slow{})

	rapid.Check(t, func(t *rapid.T) {
		s, memo := newSheet(60), &schema.Memo{}

		for range 5 {
			var residue, wantResidue schema.Residue

			got, err := short.EncodeAs(&schema.Ctx{Residue: &residue, Memo: memo}, s, 1)
			want, wantErr := long.EncodeAs(&schema.Ctx{Residue: &wantResidue}, s, 1)

			if !bytes.Equal(got, want) || !bytes.Equal(residue, wantResidue) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("got %x, %x, %v\nwant %x, %x, %v", got, residue, err, want, wantResidue, wantErr)
			}

			editSheet(t, s)
		}
	})
}

func TestMemoConvertsOnlyWhatChanged(t *testing.T) {
	calls := 0
	k := sheetKind(&calls)
	s := newSheet(1000)
	memo := &schema.Memo{}
	encode := func() []byte {
		return must[[]byte](t)(k.EncodeAs(&schema.Ctx{Residue: new(schema.Residue), Memo: memo}, s, 1))
	}
	size := len(encode())

	for i := range 50 {
		calls = 0
		s.Lines = slices.Insert(s.Lines, 13*i, &rowV2{Text: fmt.Sprint(i)})
		s.Inner.Rows[17*i].Price++
		delete(s.ByKey, int16(19*i))
		encode()

		if calls > 150 {
			t.Fatalf("write %d converted %d of 3,000 rows", i, calls)
		}
	}

	if got := memo.Size(); got < size || got > 5*size {
		t.Errorf("the memo of a state of %d bytes has %d", size, got)
	}
}

type (
	cartLineV1 struct {
		SKU, Title   string
		Count, Price int64
		Options      []string
	}
	cartLineV2 struct {
		SKU, Title string
		Count      int64
		Price      cartPrice
		Options    []string
	}
	cartPrice struct {
		Cents    int64
		Currency string
	}
	cartOf[L any] struct {
		Visits int64
		Notes  map[string]string
		Items  []L
	}
)

func pricedCartKind(more ...schema.Op) *schema.Kind[cartOf[cartLineV2]] {
	return schema.MustDefine[cartOf[cartLineV2]]("cart", 2, schema.Was[cartOf[cartLineV1]](1), schema.Lens(1, "A note.", append(more,
		schema.Each("Items", schema.Convert("Price",
			func(cents int64) (cartPrice, error) { return cartPrice{cents, "EUR"}, nil },
			func(p cartPrice) (int64, error) { return p.Cents, nil })))...)).ForTransfer()
}

func pricedCart(kib int) *cartOf[cartLineV2] {
	cart := &cartOf[cartLineV2]{Notes: map[string]string{"a": "b", "c": "d", "e": "f", "g": "h", "i": "j", "k": "l"}}
	for i := range kib << 10 / 85 {
		cart.Items = append(cart.Items, cartLineV2{
			fmt.Sprint("sku-", 100000+i), fmt.Sprint("A product called ", 1000+i), 1, cartPrice{int64(300 + i), "EUR"}, []string{"size-1", "colour-1"},
		})
	}

	return cart
}

// A conversion that loses nothing is remembered in one direction only, and a later loss still reaches the residue.
func TestMemoOfReversibleStep(t *testing.T) {
	k := pricedCartKind()
	cart := pricedCart(16)
	memo := &schema.Memo{}

	for i, currency := range []string{"EUR", "EUR", "USD", "CHF", "EUR"} {
		var residue, wantResidue schema.Residue

		cart.Items[150].Price = cartPrice{int64(i), currency}
		got := must[[]byte](t)(k.EncodeAs(&schema.Ctx{Residue: &residue, Memo: memo}, cart, 1))
		want := must[[]byte](t)(pricedCartKind(slow{}).EncodeAs(&schema.Ctx{Residue: &wantResidue}, cart, 1))

		if !bytes.Equal(got, want) || !bytes.Equal(residue, wantResidue) || (len(residue) == 0) != (currency == "EUR") {
			t.Fatalf("write %d: got %x, %x\nwant %x, %x", i, got, residue, want, wantResidue)
		}

		limit := 5 * len(got)
		if i < 2 { // nothing has been lost yet
			limit /= 2
		}

		if size := memo.Size(); size < len(got) || size > limit {
			t.Errorf("write %d: the memo has %d bytes, want %d to %d", i, size, len(got), limit)
		}
	}
}

// BenchmarkSmallWrite encodes a cart after each increment, as a mirror and a bake period do.
func BenchmarkSmallWrite(b *testing.B) {
	k := pricedCartKind()

	for _, kib := range []int{1, 64} {
		cart := pricedCart(kib)

		run := func(name string, to schema.Version, memo *schema.Memo) {
			b.Run(fmt.Sprintf("%s/%dKiB", name, kib), func(b *testing.B) {
				ctx := &schema.Ctx{Residue: new(schema.Residue), Memo: memo}

				for b.Loop() {
					cart.Visits++
					ctx.Memory = must[[]byte](b)(k.EncodeAs(ctx, cart, to))
				}
			})
		}

		run("head", 2, nil)
		run("converted", 1, nil)
		run("memo", 1, &schema.Memo{})

		b.Run(fmt.Sprintf("import/%dKiB", kib), func(b *testing.B) {
			old := must[[]byte](b)(k.EncodeAs(nil, cart, 1))

			for b.Loop() {
				if _, _, err := k.Import(&schema.Ctx{Residue: new(schema.Residue)}, old, 1); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
