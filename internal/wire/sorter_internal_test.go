package wire

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSorterMovesALargeEntryInPlace(t *testing.T) {
	large := make([]byte, 2*copyStep+7)
	_, _ = rand.NewChaCha8([32]byte{}).Read(large)
	large[0] = 'b'

	head := []byte("head")
	entries := [][]byte{[]byte("a1"), large, []byte("c345")}
	want := slices.Concat(head, entries[0], entries[1], entries[2])

	for _, order := range [][]int{{0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		var s sorter

		out, mark := slices.Clone(head), s.begin()

		for _, i := range order {
			s.add(span{start: len(out), mid: len(out) + 1, end: len(out) + len(entries[i])})
			out = append(out, entries[i]...)
		}

		if !s.end(out, mark) || !bytes.Equal(out, want) {
			t.Errorf("order %v: the entries are not sorted", order)
		}

		if s.size() >= len(large) {
			t.Errorf("order %v: the sorter holds %d bytes", order, s.size())
		}
	}
}
