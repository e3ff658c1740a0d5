package schema

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// A Doc is the top level of a state during lens steps: its fields by wire name, decoded on
// demand. An absent field represents the zero value of its type.
//
// A Doc is valid only during the call of the op and must not be retained.
type Doc struct {
	fields []wire.Field
	limits wire.Limits
	nested bool // an op changed something inside of a field
}

// Has reports whether the field is present.
func (d *Doc) Has(name string) bool { return d.index(name) >= 0 }

// Delete removes the field, if it is present.
func (d *Doc) Delete(name string) {
	if i := d.index(name); i >= 0 {
		d.fields = slices.Delete(d.fields, i, i+1)
	}
}

// Rename renames field a to b. It fails if b is present, and otherwise does nothing if a is absent.
func (d *Doc) Rename(a, b string) error {
	if d.Has(b) {
		return present(b)
	}

	if i := d.index(a); i >= 0 {
		d.fields[i].Name = []byte(b)
	}

	return nil
}

// Get decodes the field strictly, and returns the zero value if it is absent.
func Get[T any](d *Doc, name string) (T, error) {
	var v T

	i := d.index(name)
	if i < 0 {
		return v, nil
	}

	if err := unmarshal(d.fields[i].Value, &v, d.limits); err != nil {
		return *new(T), at(name, err)
	}

	return v, nil
}

// Set encodes v into the field, adding it if it is absent.
func Set[T any](d *Doc, name string, v T) error {
	b, err := marshal(&v)
	if err != nil {
		return at(name, err)
	}

	d.set(name, b)

	return nil
}

// set stores an encoded value in a field. The Doc retains the bytes but does not modify them.
func (d *Doc) set(name string, value []byte) {
	if i := d.index(name); i >= 0 {
		d.fields[i].Value = value

		return
	}

	d.fields = append(d.fields, wire.Field{Name: []byte(name), Value: value})
}

// take removes the named fields and returns those that were present, in the order in which the codec writes them.
func (d *Doc) take(names []string) []wire.Field {
	var taken []wire.Field

	for _, name := range names {
		if i := d.index(name); i >= 0 {
			taken = append(taken, d.fields[i])
			d.fields = slices.Delete(d.fields, i, i+1)
		}
	}

	wire.SortFields(taken)

	return taken
}

func (d *Doc) index(name string) int {
	return slices.IndexFunc(d.fields, func(f wire.Field) bool { return string(f.Name) == name })
}

// present returns the error for a field that is found in a state although the state's version does not define it.
func present(name string) error {
	return failure(ClassDecode, fmt.Errorf("field %q does not exist in this version", name))
}

// encode returns d as the codec would write it: in the order of slots, which lists the version's fields, and
// without empty omitempty fields. An unknown field is an error. The Doc is unusable afterwards.
func (d *Doc) encode(slots []slot) ([]byte, error) {
	out := wire.AppendMapHead(make([]byte, 0, d.size()), len(d.fields))
	head := len(out)
	taken := 0
	written := 0
	next := 0 // all fields before this index have been matched to a slot

	for k := range slots {
		s := &slots[k]

		for next < len(d.fields) && d.fields[next].Value == nil {
			next++
		}

		for i := next; i < len(d.fields); i++ { // the first candidate nearly always matches
			f := &d.fields[i]
			if string(f.Name) != s.name || f.Value == nil {
				continue
			}

			if err := d.settleInside(f, s); err != nil {
				return nil, err
			}

			if !s.leavesOut(f.Value) {
				out = wire.Append(append(out, s.key...), f.Value)
				written++
			}

			f.Value = nil
			taken++

			break
		}
	}

	if taken < len(d.fields) {
		i := slices.IndexFunc(d.fields, func(f wire.Field) bool { return f.Value != nil })

		return nil, failure(ClassDecode, fmt.Errorf("unknown field %s", bounded(d.fields[i].Name)))
	}

	if written < taken { // correct the count in the map header
		out = wire.Append(wire.AppendMapHead(make([]byte, 0, len(out)), written), out[head:])
	}

	return out, nil
}

// settleInside normalizes the structs nested in a field's value (field order and omitempty), if an op has changed
// nested data.
func (d *Doc) settleInside(f *wire.Field, s *slot) error {
	if !d.nested {
		return nil
	}

	b, err := s.inner.settle(f.Value)
	if err != nil {
		return at(s.name, err)
	}

	f.Value = b

	return nil
}

// size bounds the size of d on the wire.
func (d *Doc) size() int {
	n := 5
	for i := range d.fields {
		n += 5 + len(d.fields[i].Name) + len(d.fields[i].Value)
	}

	return n
}

// bounded quotes and truncates a name from untrusted input.
func bounded(name []byte) string {
	const limit = 64
	if len(name) <= limit {
		return fmt.Sprintf("%q", name)
	}

	return fmt.Sprintf("%q... (%d bytes)", name[:limit], len(name))
}

// at puts the field in front of the path of err.
func at(field string, err error) error {
	e := asFailure(ClassDecode, err)

	switch {
	case e.Path == "":
		e.Path = field
	case e.Path[0] == '[':
		e.Path = field + e.Path
	default:
		e.Path = field + "." + e.Path
	}

	return e
}
