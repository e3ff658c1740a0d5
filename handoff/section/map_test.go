package section_test

import (
	"encoding/json"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

type donor struct {
	Name  string
	Gifts []int
	Notes map[string]string
	Next  *donor
}

func (d *donor) spoil() {
	d.Name = "spoiled"
	d.Gifts[0] = -1
	d.Notes["a"] = "spoiled"
	d.Next.Gifts[0] = -1
}

func newDonor() donor {
	return donor{Name: "Ada", Gifts: []int{1, 2}, Notes: map[string]string{"a": "b"}, Next: &donor{Gifts: []int{3}}}
}

// A handler cannot change an entry through a value that it has stored or read.
func TestEntriesAreCopies(t *testing.T) {
	t.Parallel()

	var m section.Map[string, donor]

	check := func(after string) {
		t.Helper()

		if got, ok := m.Get("a"); !ok || !cmp.Equal(got, newDonor()) {
			t.Errorf("after %s, Get = %v, %t, want %v", after, got, ok, newDonor())
		}
	}

	d := newDonor()
	m.Set("a", d)
	d.spoil()
	check("a change of what was Set")

	d, _ = m.Get("a")
	d.spoil()
	check("a change of what Get returned")

	for _, d := range m.All() {
		d.spoil()
	}

	check("a change of what All returned")

	var kept *donor

	m.Update("a", func(v *donor) { kept = v })
	kept.spoil()
	check("a change after Update")

	func() {
		defer func() { _ = recover() }()

		m.Update("a", func(v *donor) { v.spoil(); panic("no") })
	}()
	check("a panic in Update")

	m.Update("a", func(v *donor) { v.Gifts = append(v.Gifts, 9) })

	if got, _ := m.Get("a"); len(got.Gifts) != 3 {
		t.Errorf("after Update, Get = %v, want 3 gifts", got)
	}
}

func TestMap(t *testing.T) {
	t.Parallel()

	var m section.Map[int, string]

	if v, ok := m.Get(1); ok || v != "" || m.Len() != 0 || m.Has(1) {
		t.Errorf("an empty map has %q, %t, %d entries", v, ok, m.Len())
	}

	m.Delete(1)
	m.Set(1, "a")
	m.Set(2, "b")
	m.Update(3, func(v *string) { *v += "c" })
	m.Delete(2)

	want := map[int]string{1: "a", 3: "c"}
	if got := maps.Collect(m.All()); !maps.Equal(got, want) || m.Len() != 2 {
		t.Errorf("All = %v, want %v", got, want)
	}

	for k := range m.Keys() {
		if !m.Has(k) {
			t.Errorf("Keys has %d, which is not there", k)
		}
	}

	b, err := json.Marshal(struct {
		M section.Map[int, string] `json:"m"`
	}{m})
	if err != nil || string(b) != `{"m":{"1":"a","3":"c"}}` {
		t.Errorf("JSON = %s, %v", b, err)
	}

	var back struct {
		M section.Map[int, string] `json:"m"`
	}
	if err := json.Unmarshal(b, &back); err != nil || !maps.Equal(maps.Collect(back.M.All()), want) {
		t.Errorf("from JSON: %v, %v", maps.Collect(back.M.All()), err)
	}
}

type (
	shelf struct {
		Title string
		Books section.Map[string, []byte]
		Twin  section.Map[string, []byte]
		Other section.Map[uint8, donor] `msgpack:"o,omitempty"`
	}
	plainShelf struct {
		Title string
		Books map[string][]byte
		Twin  map[string][]byte
		Other map[uint8]donor `msgpack:"o,omitempty"`
	}
)

// On the wire a container is a Go map.
func TestWire(t *testing.T) {
	t.Parallel()

	var s shelf

	s.Title = "x"
	s.Books.Set("a", []byte{1})
	s.Books.Set("b", nil)

	for range 2 {
		b, err := wire.Marshal(&s)
		if err != nil {
			t.Fatal(err)
		}

		p := plain(&s)
		p.Twin = nil // this map was never created

		want, err := wire.Marshal(&p)
		if err != nil || string(b) != string(want) {
			t.Fatalf("Marshal = %x, want %x, %v", b, want, err)
		}

		var back shelf
		if err := wire.Unmarshal(b, &back, wire.Limits{}); err != nil || !cmp.Equal(plain(&back), plain(&s)) {
			t.Errorf("Unmarshal = %v, %v, want %v", plain(&back), err, plain(&s))
		}

		s.Other.Set(7, newDonor())
	}
}

func plain(s *shelf) plainShelf {
	return plainShelf{Title: s.Title, Books: maps.Collect(s.Books.All()), Twin: maps.Collect(s.Twin.All()), Other: maps.Collect(s.Other.All())}
}

// turn makes random changes to a shelf, as a handler might.
func turn(r *rand.Rand, s *shelf) {
	for range r.IntN(20) {
		k := string([]byte{byte(r.IntN(40) * 6)}) // some keys are not valid UTF-8

		switch n := r.IntN(40); {
		case n == 0:
			s.Books = section.Map[string, []byte]{}
		case n == 1:
			s.Twin = s.Books // both share their entries until change tracking starts
		case n == 2:
			s.Books, s.Twin = s.Twin, s.Books
		case n == 3:
			s.Twin.Set(k, []byte{1})
		case n < 15:
			s.Books.Delete(k)
		case n < 20:
			s.Other.Set(uint8(r.IntN(9)), newDonor())
		default:
			s.Books.Set(k, []byte{byte(r.IntN(256))})
		}
	}
}

// Merging all chunks reproduces the state, even if turns change it between chunks.
func TestPieces(t *testing.T) {
	t.Parallel()

	layout := section.LayoutOf(reflect.TypeFor[shelf]())

	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		s, copied := &shelf{}, &shelf{}

		turn(r, s)
		layout.Follow(s, true)

		for i := 0; ; i++ {
			changed, all := layout.Waiting(s)
			if all && changed == 0 && i > 20 {
				break
			}

			piece, err := layout.Take(s, 1+r.IntN(8))
			if err != nil {
				t.Fatal(err)
			}

			if r.IntN(4) == 0 && piece.Entries > 1 {
				var half section.Piece

				half, piece, err = layout.Split(piece)
				if err == nil {
					err = layout.Merge(copied, half)
				}
			}

			if i < 20 {
				turn(r, s)
			}

			if err == nil {
				err = layout.Merge(copied, piece)
			}

			if err != nil {
				t.Fatal(err)
			}
		}

		if diff := cmp.Diff(plain(s), plain(copied)); diff != "" {
			t.Fatalf("seed %d: the copy differs (-want +got):\n%s", seed, diff)
		}
	}
}

// The cost of a turn depends on its changes, not on the size of the state.
func TestTakeFewOfMany(t *testing.T) { // not parallel: it counts the whole program's allocations
	type ledger struct {
		Lines section.Map[int, int] `msgpack:"lines"`
	}

	var s ledger
	for i := range 100_000 {
		s.Lines.Set(i, i)
	}

	l := section.LayoutOf(reflect.TypeFor[ledger]())
	l.Follow(&s, false)
	s.Lines.Set(7, 8)

	// The runtime allocates when it starts a thread for an idle processor, so leave none idle.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))

	runtime.GC() // keeps a collection out of the measurement

	var before, after runtime.MemStats

	runtime.ReadMemStats(&before)
	piece, err := l.Take(&s, math.MaxInt)
	runtime.ReadMemStats(&after)

	if size := after.TotalAlloc - before.TotalAlloc; err != nil || piece.Entries != 1 || size > 10_000 {
		t.Errorf("one entry changed: Take returned %d entries and %v, and took %d bytes", piece.Entries, err, size)
	}
}

func TestLayout(t *testing.T) {
	t.Parallel()

	if l := section.LayoutOf(reflect.TypeFor[plainShelf]()); l != nil {
		t.Errorf("a state without containers has the layout %v", l)
	}

	layout := section.LayoutOf(reflect.TypeFor[shelf]())
	s := &shelf{Title: "x"}

	for i := range 20 {
		s.Books.Set(string(rune('a'+i)), []byte{1})
	}

	if n := layout.Entries(s); n != 20 {
		t.Errorf("Entries = %d, want 20", n)
	}

	if p := layout.Sample(s, 3); p.Entries != 3 || layout.Entries(p.State) != 3 {
		t.Errorf("Sample(3) has %d entries", p.Entries)
	}

	root, ok := layout.Root(s).(*shelf)
	if !ok || root.Title != "x" || root.Books.Len() != 0 || s.Books.Len() != 20 {
		t.Errorf("Root = %v", root)
	}

	layout.Adopt(root, s)

	if !cmp.Equal(plain(root), plain(s)) {
		t.Errorf("Adopt gave %v, want %v", plain(root), plain(s))
	}
}
