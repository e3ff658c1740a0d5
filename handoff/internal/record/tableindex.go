package record

import (
	"cmp"
	"slices"
)

// indexThreshold is the number of entries up to which looking at each is the fastest.
const indexThreshold = 32

// A tableIndex locates the entries of a large table.
type tableIndex struct {
	at map[ClientID]int32
	// oldest has the places of the opaque ids from the oldest on. Those that came since it
	// was made are younger than all in it.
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
		f.oldest = f.oldest[1:] // nothing else makes way for another
	}
}

// oldestOnce returns the place of the oldest opaque id. There is one.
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

// oldestOnce returns the oldest entry of an opaque id. There is one.
func (t *ReplyCache) oldestOnce() int {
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

func (t *ReplyCache) find(c ClientID) int {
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
