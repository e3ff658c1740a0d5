package ownership

import (
	"strconv"

	"github.com/segue-cluster/segue"
)

// A replaceable incarnation has everything that it acknowledged in the shared store, and releases
// no reply without a lease. Fencing it when its lease expires therefore loses nothing. It says so
// itself, in a note whose version is odd while that holds, so the fact outlasts a leader.

func (t *Table) replaceableNote(inc segue.Incarnation) Note {
	return t.Note(ClusterNotes, "store/replaceable/"+strconv.FormatUint(uint64(inc), 10))
}

// Replaceable reports whether an incarnation has declared that it may be fenced as soon as its
// lease has expired.
func (t *Table) Replaceable(inc segue.Incarnation) bool { return t.replaceableNote(inc).Version%2 == 1 }

// ToggleReplaceable returns the note that inverts [Table.Replaceable].
func (t *Table) ToggleReplaceable(inc segue.Incarnation) Note {
	n := t.replaceableNote(inc)
	n.Version++

	return n
}
