package schema

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// In applies ops to a nested struct. The path is a field name, or several separated by dots. A
// nil pointer stays nil.
func In(path string, ops ...Op) Op {
	field, rest, deeper := strings.Cut(path, ".")
	if deeper {
		ops = []Op{In(rest, ops...)}
	}

	return &inside{field: field, form: formStruct, what: "in " + field, ops: slices.Clone(ops)}
}

// Each applies ops to every element of a list of structs. Nil elements stay nil.
func Each(list string, ops ...Op) Op {
	return &inside{field: list, form: formList, what: "in each of " + list, ops: slices.Clone(ops)}
}

// EachValue applies ops to every value of a map of structs, with any key type. Nil values stay
// nil.
func EachValue(field string, ops ...Op) Op {
	return &inside{field: field, form: formMap, what: "in each value of " + field, ops: slices.Clone(ops)}
}

// An inside is an [Op] on the structs that one field holds.
type inside struct {
	field string
	form  form
	what  string
	ops   []Op
}

// Up implements [Op].
func (o *inside) Up(c *Ctx, d *Doc) error { return o.run(c, d, Up) }

// Down implements [Op].
func (o *inside) Down(c *Ctx, d *Doc) error { return o.run(c, d, Down) }

// Doc implements [Op].
func (o *inside) Doc() OpDoc {
	doc := OpDoc{Text: o.what + ": nothing"}

	for i, op := range o.ops {
		inner := op.Doc()
		doc.Loss |= inner.Loss

		if i == 0 {
			doc.Text = o.what + ": " + inner.Text
		} else {
			doc.Text += "; " + inner.Text
		}
	}

	return doc
}

func (o *inside) run(c *Ctx, d *Doc, dir Direction) error {
	i := d.index(o.field)
	if i < 0 {
		return nil
	}

	// Splitting a list or map allocates memory for each element, so check the limits first.
	if err := scan(d.fields[i].Value, d.limits); err != nil {
		return at(o.field, err)
	}

	b, err := o.all(d.fields[i].Value, func(b []byte) ([]byte, error) { return o.one(c, b, d, dir) })
	if err != nil {
		return at(o.field, err)
	}

	d.fields[i].Value, d.nested = b, true

	return nil
}

// all runs fn on every struct in the field.
func (o *inside) all(b []byte, fn func([]byte) ([]byte, error)) ([]byte, error) {
	switch {
	case isNil(b):
		return b, nil
	case o.form == formList:
		return overList(b, fn)
	case o.form == formMap:
		return overMap(b, fn)
	}

	return fn(b)
}

// one runs the ops on one struct.
func (o *inside) one(c *Ctx, b []byte, outer *Doc, dir Direction) ([]byte, error) {
	if isNil(b) {
		return b, nil
	}

	fields, err := wire.SplitMap(b, nil)
	if err != nil {
		return nil, classify(err)
	}

	d := Doc{fields: fields, limits: outer.limits}
	if err := runOps(c, &d, o.ops, dir); err != nil {
		return nil, err
	}

	return wire.JoinMap(make([]byte, 0, d.size()), d.fields), nil
}

func isNil(b []byte) bool { return len(b) == 1 && b[0] == 0xc0 }

// overList runs fn on every element of the list b.
func overList(b []byte, fn func([]byte) ([]byte, error)) ([]byte, error) {
	values, err := wire.SplitList(b)
	if err != nil {
		return nil, classify(err)
	}

	for i := range values {
		values[i], err = fn(values[i])
		if err != nil {
			return nil, at(fmt.Sprintf("[%d]", i), err)
		}
	}

	return wire.JoinList(make([]byte, 0, len(b)), values), nil
}

// overMap runs fn on every value of the map b. Errors omit the key, because keys are state data.
func overMap(b []byte, fn func([]byte) ([]byte, error)) ([]byte, error) {
	pairs, err := wire.SplitPairs(b)
	if err != nil {
		return nil, classify(err)
	}

	for i := range pairs {
		pairs[i].Value, err = fn(pairs[i].Value)
		if err != nil {
			return nil, at("[]", err)
		}
	}

	return wire.JoinPairs(make([]byte, 0, len(b)), pairs), nil
}

// Shape implements [Op].
func (o *inside) Shape(f Fields, dir Direction) error {
	had, ok := f[o.field]
	if !ok {
		return fmt.Errorf("field %s does not exist", o.field)
	}

	inner, err := innerFields(had, o.form)
	if err != nil {
		return fmt.Errorf("field %s %w", o.field, err)
	}

	if had.OmitEmpty && had.Shape.n.form == formStruct {
		return fmt.Errorf("field %s has omitempty, which nested ops do not support: use Convert", o.field)
	}

	s := step{ops: o.ops}
	if err := s.shape(inner, dir); err != nil {
		return err
	}

	had.Shape = Shape{had.Shape.n.with(inner)}
	f[o.field] = had

	return nil
}

// innerFields returns a copy of the fields of the structs that a field holds
// directly, or in a list or map if form says so.
func innerFields(field Field, form form) (Fields, error) {
	n := field.Shape.n
	if form != formStruct {
		if n.form != form {
			return nil, fmt.Errorf("is %s, which does not contain structs in the form that this op requires", field.Shape.title())
		}

		n = n.elem
	}

	if n.form == formPointer {
		n = n.elem
	}

	if n.form != formStruct {
		return nil, fmt.Errorf("is %s, which does not contain structs in the form that this op requires", field.Shape.title())
	}

	for _, inner := range n.fields {
		if inner.Shape.n.recurs(1) {
			return nil, errors.New("is recursive, which ops do not support: use Convert")
		}
	}

	return maps.Clone(n.fields), nil
}

// with returns a copy of n in which the contained struct has the fields f.
func (n *node) with(f Fields) *node {
	if n.form == formStruct {
		return structShape(f).n
	}

	return &node{form: n.form, size: n.size, key: n.key, elem: n.elem.with(f)}
}

// recurs reports whether n refers to an enclosing type at least the given number of levels up.
func (n *node) recurs(levels int) bool {
	switch n.form {
	case formScalar:
		return false
	case formBack:
		return n.size >= levels
	case formStruct, formCustom:
		for _, f := range n.fields {
			if f.Shape.n.recurs(levels + 1) {
				return true
			}
		}

		return false
	case formList, formArray, formMap, formPointer:
		return n.elem.recurs(levels+1) || (n.key != nil && n.key.recurs(levels+1))
	}

	return false
}

// names returns the sorted field names for an error message.
func names(f Fields) string { return list(slices.Sorted(maps.Keys(f))) }

// list joins names for a sentence.
func list(names []string) string { return strings.Join(names, ", ") }
