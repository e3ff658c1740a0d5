package record

import (
	"cmp"
	"slices"
)

// indexThreshold is the number of entries up to which a linear search is fastest.
const indexThreshold = 32

// A tableIndex locates the entries of a large table.
type tableIndex struct {
	at map[ClientID]int32
	// oldest holds the indexes of the request IDs, oldest first. IDs added since it was built are newer than all
	// of them.
	oldest []int32
}

func newTableIndex(entries []Entry) *tableIndex {
	f := &tableIndex{at: make(map[ClientID]int32, len(entries))}
	for i := range entries {
		f.at[entries[i].Client] = int32(i)
	}

	return f
}

// moved notes that entry i has passed from one client to another.
func (f *tableIndex) moved(i int, before, now ClientID) {
	if before == now {
		return
	}

	delete(f.at, before)
	f.at[now] = int32(i)

	if len(f.oldest) > 0 && f.oldest[0] == int32(i) {
		f.oldest = f.oldest[1:] // only the oldest entry is ever evicted
	}
}

// oldestOnce returns the index of the oldest request ID. The table must have one.
func (f *tableIndex) oldestOnce(entries []Entry) int {
	if len(f.oldest) == 0 {
		for i := range entries {
			if entries[i].Client.Once() {
				f.oldest = append(f.oldest, int32(i))
			}
		}

		slices.SortStableFunc(f.oldest, func(a, b int32) int { return cmp.Compare(entries[a].At, entries[b].At) })
	}

	return int(f.oldest[0])
}

// oldestOnce returns the index of the oldest request ID. The table must have one.
func (t *Table) oldestOnce() int {
	if t.finder != nil {
		return t.finder.oldestOnce(t.entries)
	}

	oldest := -1

	for i := range t.entries {
		if t.entries[i].Client.Once() && (oldest < 0 || t.entries[i].At < t.entries[oldest].At) {
			oldest = i
		}
	}

	return oldest
}

func (t *Table) find(c ClientID) int {
	if len(t.entries) > indexThreshold {
		if t.finder == nil {
			t.finder = newTableIndex(t.entries)
		}

		if i, known := t.finder.at[c]; known {
			return int(i)
		}

		return -1
	}

	for i := range t.entries {
		if t.entries[i].Client == c {
			return i
		}
	}

	return -1
}
