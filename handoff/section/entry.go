package section

import (
	"fmt"
	"reflect"
)

// An Entry is a single entry of a [Piece]. It is transferred separately when it has residue: data that only other
// releases can represent, which is carried with it undecoded.
//
// Unsupported: only Segue's own packages may use it.
type Entry struct {
	Container string // the container's name
	Key       []byte // encoded
	State     any    // a state that holds only this entry
	Left      []byte // residue, or nil
}

// Lefts reports whether any entry of p has residue.
func (l *Layout) Lefts(p Piece) bool {
	for i := range l.fields {
		if l.fields[i].in(p.State).hasResidue() {
			return true
		}
	}

	return false
}

// Each calls f for each entry of p, and stops at the first error.
func (l *Layout) Each(p Piece, f func(e *Entry) error) error {
	var failed error

	for i := range l.fields {
		field := &l.fields[i]

		err := field.in(p.State).each(func(key, residue []byte, alone func(container)) bool {
			e := &Entry{Container: field.name, Key: key, State: reflect.New(l.typ).Interface(), Left: residue}
			alone(field.in(e.State))
			failed = f(e)

			return failed == nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", field.name, err)
		}

		if failed != nil {
			return failed
		}
	}

	return nil
}

// Leave attaches residue to the only entry of a state that was decoded from an [Entry]. It reports false if the
// state has no entry, which means that this release's state type lacks the entry's container.
func (l *Layout) Leave(state any, residue []byte) bool {
	for i := range l.fields {
		if c := l.fields[i].in(state); c.size() > 0 {
			c.setResidue(residue)

			return true
		}
	}

	return false
}

// KeepResidue copies residue from former, the state being replaced, to the entries of state that have the same
// keys.
func (l *Layout) KeepResidue(state, former any) {
	for i := range l.fields {
		l.fields[i].in(state).inherit(l.fields[i].in(former))
	}
}
