package schema_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// A shopModel is what a shop is, whichever release serves it: everything that
// either version can hold, and for each edit what it means for the other one.
type shopModel struct {
	shopV3

	Legacy map[string]string // of version 1
	lastID uint32            // of an item; none is used twice
}

// older is what release 1.0.0 must see.
func (m *shopModel) older() shopV1 {
	owner, _ := joinName(fullName{m.First, m.Last})
	s := shopV1{Owner: owner, Hours: int32(m.Minutes / 60), Legacy: m.Legacy, Total: m.Totals[homeCurrency]}

	if m.Items != nil {
		s.Items = make([]itemOld, len(m.Items))
	}

	for k, i := range m.Items {
		s.Items[k] = itemOld{i.ID, i.Label}
	}

	return s
}

// editOld changes a state that release 1.0.0 serves, and the model.
func (m *shopModel) editOld(t *rapid.T, s *shopV1) {
	switch rapid.SampledFrom([]string{"owner", "hours", "legacy", "sell", "rename", "buy", "nothing"}).Draw(t, "old edit") {
	case "owner":
		s.Owner = drawName(t) + " " + drawName(t)
	case "hours":
		s.Hours = rapid.Int32Range(0, 3).Draw(t, "hours")
	case "legacy":
		s.Legacy = map[string]string{"k": drawName(t)}
		m.Legacy = s.Legacy
	case "sell":
		if len(s.Items) > 0 {
			s.Items, m.Items = s.Items[1:], m.Items[1:]
			s.Total += 7
			m.add(homeCurrency, 7)
		}
	case "rename":
		if i := len(s.Items) - 1; i >= 0 {
			s.Items[i].Name = drawName(t)
			m.Items[i].Label = s.Items[i].Name
		}
	case "buy":
		id := m.next()
		s.Items = append(s.Items, itemOld{id, "old"})
		m.Items = append(m.Items, itemNew{id, "old", 0})
	}
}

// convert notes what the edits of release 1.0.0 mean where fields are converted. A
// value that is back where it was counts as untouched.
func (m *shopModel) convert(was, is *shopV1) {
	if is.Owner != was.Owner {
		full, _ := splitName(is.Owner)
		m.First, m.Last = full.First, full.Last
	}

	if is.Hours != was.Hours {
		m.Minutes = int64(is.Hours) * 60
	}
}

// editNew changes a state that release 2.0.0 serves, and the model.
func (m *shopModel) editNew(t *rapid.T) {
	switch rapid.SampledFrom([]string{"names", "minutes", "price", "notes", "total", "tags", "buy", "nothing"}).Draw(t, "new edit") {
	case "names":
		m.First, m.Last = drawName(t), drawName(t)
	case "minutes":
		m.Minutes = rapid.Int64Range(0, 200).Draw(t, "minutes")
	case "price":
		if len(m.Items) > 0 {
			m.Items[0].Price = rapid.Int64Range(1, 9).Draw(t, "price")
		}
	case "notes":
		m.Notes = map[uint16]string{rapid.Uint16Range(1, 3).Draw(t, "note"): "note"}
	case "total":
		m.add(rapid.SampledFrom([]string{homeCurrency, "USD", "GBP"}).Draw(t, "currency"), 5)
	case "tags":
		m.Tags = append(m.Tags, drawName(t))
	case "buy":
		m.Items = append(m.Items, itemNew{m.next(), "new", 9})
	}
}

func (m *shopModel) add(currency string, n int64) {
	m.Totals = maps.Clone(m.Totals)
	if m.Totals == nil {
		m.Totals = map[string]int64{}
	}

	m.Totals[currency] += n
}

func (m *shopModel) next() uint32 {
	m.lastID++

	return m.lastID
}

func drawName(t *rapid.T) string {
	return rapid.SampledFrom([]string{"Ada", "Ada B", "King", "B King", "Caf\xc3"}).Draw(t, "name")
}

// A service goes from release 1.0.0 to 2.0.0 and back three times, is changed by
// both in between, and each of them finds what the model says.
func TestRollbacksLoseNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &shopModel{Legacy: map[string]string{"k": "v"}, lastID: 2}
		m.First = "Ada"
		m.Last = "King"
		m.Items = []itemNew{{ID: 1, Label: "tea"}, {ID: 2, Label: "cup"}}
		s := shopAt(t, 1, m.older())

		for range 3 {
			old := readShop[shopV1](t, s)
			if diff := cmp.Diff(m.older(), old); diff != "" {
				t.Fatalf("at release 1.0.0 (-want +got):\n%s", diff)
			}

			m.Items = slices.Clone(m.Items)
			was := old
			for range 3 {
				m.editOld(t, &old)
			}

			m.convert(&was, &old)

			s.bytes = shopAt(t, 1, old).bytes
			s.move(t, Shop, 3)

			if diff := cmp.Diff(m.shopV3, readShop[shopV3](t, s)); diff != "" {
				t.Fatalf("at release 2.0.0 (-want +got):\n%s", diff)
			}

			m.Items = slices.Clone(m.Items)
			for range 3 {
				m.editNew(t)
			}

			s.bytes = shopAt(t, 3, m.shopV3).bytes
			s.move(t, Shop, 1)
		}
	})
}
