package schema_test

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// Any number of round trips between any versions restores all data, and the residue does not grow.
func TestResidueGivesBack(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		i := schema.Version(rapid.IntRange(1, 3).Draw(t, "from"))
		s := shopAt(t, i, drawShop(t, i))
		want := s.bytes

		most := 0

		for n, via := range rapid.SliceOfN(rapid.IntRange(1, 3), 1, 6).Draw(t, "via") {
			s.move(t, Shop, schema.Version(via))
			s.move(t, Shop, i)

			if !bytes.Equal(s.bytes, want) {
				t.Fatalf("%d -> %d -> %d:\n%x, want\n%x", i, via, i, s.bytes, want)
			}

			if n < 3 {
				most = max(most, len(s.residue))
			} else if len(s.residue) > 2*most+64 {
				t.Fatalf("the residue grew from %d to %d bytes", most, len(s.residue))
			}
		}
	})
}

// An edit on the other side is never lost, whatever comes back around it.
func TestResidueNeverHidesAnEdit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		i := schema.Version(rapid.IntRange(1, 3).Draw(t, "from"))
		j := schema.Version(rapid.IntRange(1, 3).Draw(t, "to"))
		s := shopAt(t, i, drawShop(t, i))
		s.move(t, Shop, j)

		edited := shopAt(t, j, drawShop(t, j))
		s.bytes = edited.bytes
		s.move(t, Shop, i)
		s.move(t, Shop, j)

		if !bytes.Equal(s.bytes, edited.bytes) {
			t.Fatalf("%d -> %d -> %d:\n%x, want\n%x", j, i, j, s.bytes, edited.bytes)
		}
	})
}

// Residue is merged part by part with edits made in the other version.
func TestResidueMerges(t *testing.T) {
	full := shopV3{
		First: "Ada B", Last: "King", Minutes: 95,
		Items:  []itemNew{{1, "tea", 300}, {2, "cup", 800}, {3, "pot", 1500}},
		Notes:  map[uint16]string{7: "seven"},
		Totals: map[string]int64{"EUR": 100, "USD": 30},
		Tags:   []string{"new"},
	}

	tests := []struct {
		name string
		edit func(s *shopV1)
		want func(s *shopV3)
	}{
		{"nothing", func(*shopV1) {}, func(*shopV3) {}},
		{"another number", func(s *shopV1) { s.Hours = 2 }, func(s *shopV3) { s.Minutes = 120 }},
		{"an entry of a map", func(s *shopV1) { s.Total += 5 }, func(s *shopV3) { s.Totals["EUR"] = 105 }},
		{
			"elements that come, change and go",
			func(s *shopV1) { s.Items = append(s.Items[1:], itemOld{4, "jug"}); s.Items[0].Name = "mug" },
			func(s *shopV3) { s.Items = []itemNew{{2, "mug", 800}, {3, "pot", 1500}, {4, "jug", 0}} },
		},
		{
			"a part of what was split: both would give another name",
			func(s *shopV1) { s.Owner = "Ada B Kong" },
			func(s *shopV3) { s.First, s.Last = "Ada", "B Kong" },
		},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := shopAt(t, 3, full)
			s.move(t, Shop, 1)

			old := readShop[shopV1](t, s)
			tt.edit(&old)
			s.bytes = shopAt(t, 1, old).bytes
			s.move(t, Shop, 3)

			want := full
			want.Items, want.Totals = slices.Clone(full.Items), maps.Clone(full.Totals)
			tt.want(&want)

			if diff := cmp.Diff(want, readShop[shopV3](t, s)); diff != "" {
				t.Errorf("after the way back (-want +got):\n%s", diff)
			}
		})
	}
}

// Elements that the other version has no room for come back to where they were,
// around those that came, changed and went meanwhile.
func TestResidueOfLists(t *testing.T) {
	type old struct {
		Words []string
		Phone string
	}

	type list struct{ Words, Phone []string }

	k := schema.MustDefine[list]("list", 2, schema.Lens(1, "A note.", schema.Wrap[string]("Phone"),
		schema.Convert("Words", func(s []string) ([]string, error) { return s, nil }, func(s []string) ([]string, error) {
			return slices.DeleteFunc(slices.Clone(s), func(w string) bool { return w == strings.ToUpper(w) }), nil
		})))

	full := list{strings.Fields("A a B C b c D"), []string{"1", "2", "3"}}

	for _, tt := range []struct{ words, phone, wantWords, wantPhone string }{
		{"a b c", "1", "A a B C b c D", "1 2 3"},
		{"a b c", "9", "A a B C b c D", "9 2 3"},
		{"a b c d", "1", "A a B C b c D d", "1 2 3"},
		{"x a c", "1", "A x a B C c D", "1 2 3"},
		{"b c", "1", "A b c D B C", "1 2 3"},
		{"", "1", "A B C D", "1 2 3"},
	} {
		var r schema.Residue

		c := &schema.Ctx{Residue: &r}
		got := *must[*old](t)(schema.MustDefine[old]("list", 1).Load(must[[]byte](t)(k.EncodeAs(c, full, 1)), 1))

		if strings.Join(got.Words, " ") != "a b c" || got.Phone != "1" {
			t.Fatalf("version 1 is %+v", got)
		}

		b := must[[]byte](t)(schema.MustDefine[old]("list", 1).Encode(old{strings.Fields(tt.words), tt.phone}))
		back := must[any](t)(k.DecodeFrom(c, b, 1))

		if diff := cmp.Diff(any(&list{strings.Fields(tt.wantWords), strings.Fields(tt.wantPhone)}), back); diff != "" {
			t.Errorf("after the edit to %q and %s (-want +got):\n%s", tt.words, tt.phone, diff)
		}
	}
}

// Fields of a group come back together or not at all.
func TestResidueKeepsGroupsTogether(t *testing.T) {
	type old struct{ Name string }

	type item struct {
		Name         string
		Unit, Amount string
		Free         string
	}

	k := schema.MustDefine[item]("item", 2, schema.Lens(1, "A note.",
		schema.Add("Unit", ""), schema.Add("Amount", ""), schema.Add("Free", ""),
		schema.Convert("Name", sameString, func(s string) (string, error) { return strings.ToLower(s), nil }),
		schema.Group("Name", "Unit", "Amount")))

	for edit, want := range map[string]item{"tea": {"Tea", "kg", "3", "x"}, "cup": {"cup", "", "", "x"}} {
		var r schema.Residue

		c := &schema.Ctx{Residue: &r}
		b := must[[]byte](t)(k.EncodeAs(c, item{"Tea", "kg", "3", "x"}, 1))

		if got := *must[*old](t)(schema.MustDefine[old]("item", 1).Load(b, 1)); got.Name != "tea" {
			t.Fatalf("version 1 is %+v, want the name tea", got)
		}

		b = must[[]byte](t)(schema.MustDefine[old]("item", 1).Encode(old{edit}))
		if diff := cmp.Diff(any(&want), must[any](t)(k.DecodeFrom(c, b, 1))); diff != "" {
			t.Errorf("after the edit to %s (-want +got):\n%s", edit, diff)
		}
	}
}

func sameString(s string) (string, error) { return s, nil }

// Later releases must read stored residue. This state produces every form of it.
func TestResidueIsWire(t *testing.T) {
	type relicOld struct {
		Name  string
		Words []string
		Items []itemOld
	}

	type relic struct {
		Name  string
		Words []string
		Items []itemNew
		Notes map[uint16]string
		A, B  int64
	}

	steps := schema.Lens(1, "A note.",
		schema.Each("Items", schema.Rename("Name", "Label"), schema.Add("Price", int64(0))), schema.KeyBy("Items", "ID"),
		schema.Convert("Words", func(s []string) ([]string, error) { return s, nil }, func(s []string) ([]string, error) {
			return slices.DeleteFunc(slices.Clone(s), func(w string) bool { return w == strings.ToUpper(w) }), nil
		}),
		schema.Convert("Name", sameString, func(s string) (string, error) { return strings.ToLower(s), nil }),
		schema.Add("Notes", map[uint16]string{1: "one"}), schema.Add("A", int64(0)), schema.Add("B", int64(0)), schema.Group("A", "B"))
	k := schema.MustDefine[relic]("relic", 2, steps)

	full := relic{
		"Tea",
		[]string{"a", "B", "a", "C"},
		[]itemNew{{1, "pot", 5}, {2, "cup", 0}, {3, "mug", 7}},
		map[uint16]string{1: "two", 300: "more"},
		1, 0,
	}

	var r schema.Residue

	b := must[[]byte](t)(k.EncodeAs(&schema.Ctx{Residue: &r}, full, 1))
	wiretest.Golden(t, "residue", r)

	if _, err := schema.MustDefine[relicOld]("relic", 1).Load(b, 1); err != nil {
		t.Error(err)
	}

	if diff := cmp.Diff(any(&full), must[any](t)(k.DecodeFrom(&schema.Ctx{Residue: &r}, b, 1))); diff != "" || r != nil {
		t.Errorf("it comes back with %d bytes left (-want +got):\n%s", len(r), diff)
	}
}

// Residue that would break the invariant is not restored; later changes take precedence.
func TestResidueKeepsTheInvariant(t *testing.T) {
	type old struct{ Cents int64 }

	type purse struct{ Cents, Reserved int64 }

	k := schema.MustDefine[purse]("purse", 2, schema.Lens(1, "A note.", schema.Add("Reserved", int64(0))),
		schema.Validate(func(p purse) error {
			if p.Reserved > p.Cents {
				return errors.New("more is reserved than there is")
			}

			return nil
		}))

	for cents, want := range map[int64]purse{100: {100, 60}, 70: {70, 60}, 50: {50, 0}} {
		var r schema.Residue

		c := &schema.Ctx{Residue: &r}
		must[[]byte](t)(k.EncodeAs(c, purse{100, 60}, 1))

		b := must[[]byte](t)(schema.MustDefine[old]("purse", 1).Encode(old{cents}))
		kept := r

		if diff := cmp.Diff(any(&want), must[any](t)(k.DecodeFrom(c, b, 1))); diff != "" {
			t.Errorf("DecodeFrom with %d cents (-want +got):\n%s", cents, diff)
		}

		r = kept
		got := must[*purse](t)(k.Load(must[[]byte](t)(k.Migrate(c, b, 1, 2)), 2))

		if diff := cmp.Diff(&want, got); diff != "" || len(r) != 0 {
			t.Errorf("Migrate with %d cents keeps %d bytes (-want +got):\n%s", cents, len(r), diff)
		}
	}
}

func TestResidueIsBounded(t *testing.T) {
	type old struct{ Name string }

	type item struct{ Name, Story string }

	for _, tt := range []struct {
		limit, story int
		fits         bool
	}{{0, 1<<20 - 100, true}, {0, 1 << 20, false}, {1 << 21, 1 << 20, true}, {100, 50, true}, {100, 101, false}} {
		k := schema.MustDefine[item]("item", 2, schema.Lens(1, "A note.", schema.Add("Story", "")),
			schema.WithLimits(schema.Limits{Residue: tt.limit}))

		b := must[[]byte](t)(k.Encode(item{"tea", strings.Repeat("x", tt.story)}))

		var r schema.Residue

		_, err := k.Migrate(&schema.Ctx{Process: "p", Residue: &r}, b, 2, 1)
		if tt.fits && (err != nil || len(r) < tt.story) {
			t.Errorf("limit %d, %d bytes lost: %v, kept %d, want all", tt.limit, tt.story, err, len(r))
		}

		if !tt.fits && (err == nil || asError(t, err).Class != schema.ClassResidue || !strings.Contains(err.Error(), "raise Limits.Residue") || r != nil) {
			t.Errorf("limit %d, %d bytes lost: %v, want a refusal that says what to do", tt.limit, tt.story, err)
		}

		if b, err := k.Migrate(nil, b, 2, 1); err != nil || len(b) > 20 {
			t.Errorf("without a residue: %v, want no limit of it", err)
		}
	}

	if _, err := schema.Define[old]("item", 1, schema.WithLimits(schema.Limits{Residue: schema.MaxResidue + 1})); err == nil {
		t.Error("a limit over MaxResidue is accepted")
	}
}

// Finalize drops what only releases that are gone could use.
func TestResidueFinalize(t *testing.T) {
	s := shopAt(t, 1, shopV1{Owner: "Ada", Legacy: map[string]string{"k": "v"}})
	s.move(t, Shop, 3)

	if r := must[schema.Residue](t)(s.residue.Finalize(1, 3)); !bytes.Equal(r, s.residue) || len(r) == 0 {
		t.Errorf("Finalize with all versions left keeps %d of %d bytes", len(r), len(s.residue))
	}

	if r := must[schema.Residue](t)(s.residue.Finalize(2, 3)); len(r) != 0 {
		t.Errorf("Finalize without version 1 keeps %d bytes, want none", len(r))
	}

	s = shopAt(t, 3, shopV3{Tags: []string{"a"}, Minutes: 1})
	s.move(t, Shop, 1)

	for newest, want := range map[schema.Version]string{3: "a", 2: ""} {
		back := *s
		back.residue = must[schema.Residue](t)(s.residue.Finalize(1, newest))
		back.move(t, Shop, 3)

		if got := readShop[shopV3](t, &back); strings.Join(got.Tags, "") != want || got.Minutes != 1 {
			t.Errorf("with version %d as the newest it comes back as %+v", newest, got)
		}
	}
}

// A residue that is damaged, or that fits to nothing, gives an error or a valid
// state; one of a later release is carried as it is.
func TestResidueSurvivesDamage(t *testing.T) {
	later := schema.Residue("\x02 whatever")

	s := shopAt(t, 3, shopV3{Tags: []string{"a"}})
	s.residue = bytes.Clone(later)
	s.move(t, Shop, 1)
	s.move(t, Shop, 3)

	if !bytes.Equal(s.residue, later) {
		t.Errorf("what a later release wrote came back as %q", s.residue)
	}

	rapid.Check(t, func(t *rapid.T) {
		s := shopAt(t, 3, drawShop(t, 3))
		s.move(t, Shop, 1)

		r := bytes.Clone(s.residue)
		for range rapid.IntRange(1, 4).Draw(t, "damages") {
			if len(r) > 0 {
				r[rapid.IntRange(0, len(r)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "junk")
			}
		}

		v, err := Shop.DecodeFrom(&schema.Ctx{Residue: (*schema.Residue)(&r)}, s.bytes, 1)
		if err != nil {
			if e, ok := errors.AsType[*schema.Error](err); !ok || e.Class == schema.ClassPanic {
				t.Fatalf("DecodeFrom with %x = %v", r, err)
			}

			return
		}

		if _, err := Shop.Encode(v); err != nil {
			t.Fatalf("Encode(DecodeFrom with %x) = %v", r, err)
		}
	})
}

// Residue that another history saved for an irreversible step is not restored.
func TestResidueOfOneWay(t *testing.T) {
	type before struct{ N int64 }

	type after struct{ N, M int64 }

	up := func(_ *schema.Ctx, b before) (after, error) { return after{N: b.N}, nil }
	both := schema.MustDefine[after]("gate", 2, schema.Typed(1, "A note.", up,
		func(_ *schema.Ctx, a after) (before, error) { return before{a.N}, nil }))
	oneWay := schema.MustDefine[after]("gate", 2, schema.OneWay(1, "A reason.", up))

	var r schema.Residue

	b := must[[]byte](t)(both.EncodeAs(&schema.Ctx{Residue: &r}, after{1, 2}, 1))

	got := must[any](t)(oneWay.DecodeFrom(&schema.Ctx{Residue: &r}, b, 1))
	if diff := cmp.Diff(any(&after{1, 0}), got); diff != "" || r != nil {
		t.Errorf("through the one way, %d bytes are left (-want +got):\n%s", len(r), diff)
	}
}
