package schema

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// Nest moves fields into a new struct field, host, which has no other fields and must not have
// omitempty. It is lossless.
func Nest(host string, fields ...string) Op {
	n := &nesting{host, slices.Clone(fields)}

	return &op{
		up: n.in, down: n.out,
		shape: func(f Fields, dir Direction) error { return n.shape(f, dir == Up) },
		doc:   OpDoc{Text: fmt.Sprintf("move %s into %s", list(fields), host)},
	}
}

// Hoist is the reverse of [Nest]: it replaces the struct host with its fields.
func Hoist(host string, fields ...string) Op {
	n := &nesting{host, slices.Clone(fields)}

	return &op{
		up: n.out, down: n.in,
		shape: func(f Fields, dir Direction) error { return n.shape(f, dir == Down) },
		doc:   OpDoc{Text: fmt.Sprintf("move %s out of %s", list(fields), host)},
	}
}

// A nesting is a struct field that exists in only one of a step's two versions.
type nesting struct {
	host   string
	fields []string
}

func (n *nesting) in(d *Doc) error {
	inner := wire.JoinMap(nil, d.take(n.fields))

	if d.Has(n.host) {
		return present(n.host)
	}

	d.set(n.host, inner)

	return nil
}

func (n *nesting) out(d *Doc) error {
	i := d.index(n.host)
	if i < 0 {
		return nil
	}

	inner, err := wire.SplitMap(d.fields[i].Value, nil)
	if err != nil {
		return at(n.host, classify(err))
	}

	d.Delete(n.host)

	for _, f := range inner {
		if d.Has(string(f.Name)) {
			return present(string(f.Name))
		}

		d.fields = append(d.fields, f)
	}

	return nil
}

// shape moves the fields of f into the host, or out of it.
func (n *nesting) shape(f Fields, in bool) error {
	if len(n.fields) == 0 {
		return errors.New("list the fields to move")
	}

	if in {
		inner, err := n.pick(f)
		if err != nil {
			return err
		}

		if _, dup := f[n.host]; dup {
			return fmt.Errorf("field %s already exists", n.host)
		}

		f[n.host] = Field{Shape: structShape(inner)}

		return nil
	}

	host, ok := f[n.host]
	if !ok {
		return fmt.Errorf("field %s does not exist", n.host)
	}

	inner, err := innerFields(host, formStruct)
	if err != nil {
		return fmt.Errorf("field %s %w", n.host, err)
	}

	moved, err := n.pick(inner)

	switch {
	case err != nil:
		return err
	case host.Shape.n.form == formPointer:
		return fmt.Errorf("field %s may be nil: use Convert", n.host)
	case len(inner) > 0:
		return fmt.Errorf("struct %s has additional fields: %s", n.host, names(inner))
	}

	delete(f, n.host)

	return exchange(f, nil, moved)
}

// pick removes the fields in n.fields from f and returns them.
func (n *nesting) pick(f Fields) (Fields, error) {
	picked := make(Fields, len(n.fields))

	for _, name := range n.fields {
		had, ok := f[name]
		if !ok {
			return nil, fmt.Errorf("field %s does not exist", name)
		}

		picked[name] = had
		delete(f, name)
	}

	return picked, nil
}
