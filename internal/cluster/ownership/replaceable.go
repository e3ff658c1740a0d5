package ownership

import (
	"strconv"

	"github.com/segue-cluster/segue"
)

// The methods in this file remain for programs written against Segue 0.3.0. Segue itself accesses the same note
// through package internal/shard/notes, whose tests check that both encode it alike.

func (t *Table) replaceableNote(inc segue.Incarnation) Note {
	return t.Note(ClusterNotes, "store/replaceable/"+strconv.FormatUint(uint64(inc), 10))
}

// Replaceable reports whether an incarnation has declared that it may be fenced as soon as its
// lease has expired.
//
// Deprecated: The declaration is internal to Segue.
func (t *Table) Replaceable(inc segue.Incarnation) bool { return t.replaceableNote(inc).Version%2 == 1 }

// ToggleReplaceable returns the note that inverts [Table.Replaceable].
//
// Deprecated: The declaration is internal to Segue.
func (t *Table) ToggleReplaceable(inc segue.Incarnation) Note {
	n := t.replaceableNote(inc)
	n.Version++

	return n
}
