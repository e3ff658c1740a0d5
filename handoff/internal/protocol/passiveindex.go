package protocol

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A passiveIndex maps the passive processes of a shard to their entries, by kind. A node can have millions of
// them, so they are packed into a third of the memory of a Go map, without pointers for the garbage collector to
// follow. Set must not be called on a nil index.
type passiveIndex map[string]*packedEntries

type passiveEntry struct {
	ver     uint64
	expires uint32 // when the stored reply table expires, in seconds on the clock of passivation.now; 0 if it is empty
	chained bool
	ids     bool // the table may hold request IDs
}

// retention returns how long the stored reply table is needed.
func (e passiveEntry) retention() int64 {
	if e.ids {
		return int64(record.LateRetention)
	}

	return int64(record.Retention)
}

// since returns when the process was passivated, on the clock of passivation.now.
func (e passiveEntry) since() int64 { return int64(e.expires)*int64(time.Second) - e.retention() }

// packedEntries is a hash table with linear probing over rows of variable length. A row is a byte
// of flags, the key with its length, the version and the expiry. A deleted row keeps its slot
// until its key is set again or the table is rebuilt.
type packedEntries struct {
	rows  []byte
	slots []int // offset of a row plus 1, 0 if free
	live  int   // rows that are not deleted
	total int   // all rows, including deleted ones
	seed  maphash.Seed

	versions coverage.Versions // of the live rows
}

const (
	rowDeleted = 1 << iota
	rowChained
	rowIDs
)

// Get returns the entry of a process, and whether there is one.
func (x passiveIndex) Get(addr segue.Address) (passiveEntry, bool) {
	row := x[addr.Kind].find(addr.Key)
	if row == nil {
		return passiveEntry{}, false
	}

	_, e, _ := decodeRow(row)

	return e, true
}

// Set adds or replaces the entry of a process. It keeps no reference to the address.
func (x passiveIndex) Set(addr segue.Address, e passiveEntry) {
	x.Delete(addr)

	t := x[addr.Kind]
	if t == nil {
		t = &packedEntries{seed: maphash.MakeSeed()}
		x[strings.Clone(addr.Kind)] = t
	}

	if t.total >= len(t.slots)*4/5 {
		t.rebuild()
	}

	*t.slot(addr.Key) = len(t.rows) + 1
	t.rows = appendRow(t.rows, addr.Key, e)
	t.live++
	t.total++
	t.versions.Add(addr, e.ver)
}

// Delete removes the entry of a process, if there is one.
func (x passiveIndex) Delete(addr segue.Address) {
	t := x[addr.Kind]

	if row := t.find(addr.Key); row != nil {
		_, e, _ := decodeRow(row)
		t.versions.Remove(addr, e.ver)
		row[0] |= rowDeleted

		t.live--
		if t.live == 0 {
			delete(x, addr.Kind)
		}
	}
}

// Len returns the number of entries.
func (x passiveIndex) Len() (n int) {
	for _, t := range x {
		n += t.live
	}

	return n
}

// All returns all entries, in no order. Entries may be deleted meanwhile, but not set.
func (x passiveIndex) All() func(yield func(segue.Address, passiveEntry) bool) {
	return func(yield func(segue.Address, passiveEntry) bool) {
		for kind, t := range x {
			for rows := t.rows; len(rows) > 0; {
				key, e, size := decodeRow(rows)
				if rows[0]&rowDeleted == 0 && !yield(segue.Address{Kind: kind, Key: string(key)}, e) {
					return
				}

				rows = rows[size:]
			}
		}
	}
}

// find returns the rows starting at the key's row, or nil. The table may be nil.
func (t *packedEntries) find(key string) []byte {
	if t == nil {
		return nil
	}

	if at := *t.slot(key); at != 0 && t.rows[at-1]&rowDeleted == 0 {
		return t.rows[at-1:]
	}

	return nil
}

// slot returns the slot of a key, or the free one where it belongs.
func (t *packedEntries) slot(key string) *int {
	for i := t.home(maphash.String(t.seed, key)); ; i = (i + 1) % len(t.slots) {
		if t.slots[i] == 0 {
			return &t.slots[i]
		}

		if other, _ := rowKey(t.rows[t.slots[i]-1:]); string(other) == key {
			return &t.slots[i]
		}
	}
}

func (t *packedEntries) home(hash uint64) int {
	i, _ := bits.Mul64(hash, uint64(len(t.slots)))

	return int(i)
}

// rebuild drops the deleted rows and makes room for a quarter more than remain.
func (t *packedEntries) rebuild() {
	rows, room := t.rows, t.live+t.live/4+4
	t.rows = make([]byte, 0, room*len(rows)/max(t.total, 1))
	t.slots = make([]int, room*5/4+1)
	t.total = t.live

	for len(rows) > 0 {
		key, _, size := decodeRow(rows)

		if rows[0]&rowDeleted == 0 {
			i := t.home(maphash.Bytes(t.seed, key))
			for t.slots[i] != 0 {
				i = (i + 1) % len(t.slots)
			}

			t.slots[i] = len(t.rows) + 1
			t.rows = append(t.rows, rows[:size]...)
		}

		rows = rows[size:]
	}
}

func appendRow(rows []byte, key string, e passiveEntry) []byte {
	var flags byte
	if e.chained {
		flags = rowChained
	}

	if e.ids {
		flags |= rowIDs
	}

	rows = append(binary.AppendUvarint(append(rows, flags), uint64(len(key))), key...)

	return binary.AppendUvarint(binary.AppendUvarint(rows, e.ver), uint64(e.expires))
}

// rowKey returns the key of the first row, and the offset of what follows it.
func rowKey(rows []byte) (key []byte, end int) {
	length, n := binary.Uvarint(rows[1:])
	end = 1 + n + int(length)

	return rows[1+n : end], end
}

func decodeRow(rows []byte) (key []byte, e passiveEntry, size int) {
	key, size = rowKey(rows)
	ver, n := binary.Uvarint(rows[size:])
	expires, m := binary.Uvarint(rows[size+n:])

	return key, passiveEntry{ver: ver, expires: uint32(expires), chained: rows[0]&rowChained != 0, ids: rows[0]&rowIDs != 0}, size + n + m
}
