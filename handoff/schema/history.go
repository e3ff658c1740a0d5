package schema

import "errors"

// A Revision describes one version of a kind.
//
// Unsupported: only Segue's own packages may use it.
type Revision struct {
	// Version is its number.
	Version Version
	// Shape is the version's encoded shape.
	Shape Shape
	// Step is the step from the previous version. Its To is 0 for the oldest version.
	Step Hop
	// Exit is [VerdictOneWay] or [VerdictRestart] if Step is not reversible, and otherwise
	// empty.
	Exit Verdict
}

// History returns all versions that s can read and write, oldest first.
//
// Unsupported: only Segue's own packages may use it.
func History(s Schema) []Revision {
	c := s.core()
	h := make([]Revision, len(c.versions))

	for i := range c.versions {
		h[i] = Revision{Version: c.oldest + Version(i), Shape: c.versions[i].shape}
		if i > 0 {
			s := c.steps[i-1]
			h[i].Step, h[i].Exit = Hop{From: s.from, To: s.from + 1, Note: s.note, Ops: s.docs()}, s.exit
		}
	}

	return h
}

// Undeclared returns nil if two shapes are equal. Otherwise it returns an error for each
// change from older to newer, with the op that would declare it.
//
// Unsupported: only Segue's own packages may use it.
func Undeclared(older, newer Shape) error {
	if older.Equal(newer) {
		return nil
	}

	from, structs := older.Fields()
	to, ok := newer.Fields()

	if !ok || !structs {
		return errors.New("no step converts " + older.title() + " to " + newer.title() + ": add schema.Typed")
	}

	return propose(from, to)
}

// Shape returns the shape of a struct with these fields: it reverses
// [Shape.Fields].
func (f Fields) Shape() Shape { return structShape(f) }
