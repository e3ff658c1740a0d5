package schema

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// Split replaces a field with the fields of the struct S, by their wire names. Both functions
// must be pure. Either direction may lose data; to prevent that, return an error.
func Split[A, S any](field string, split func(A) (S, error), join func(S) (A, error)) Op {
	p := newFieldSplit(field, split, join)

	return &op{
		up: p.separate, down: p.combine,
		shape: func(f Fields, dir Direction) error { return p.shape(f, dir == Up) },
		doc:   OpDoc{Text: fmt.Sprintf("split %s into %s", field, p), Loss: LossUp | LossDown},
	}
}

// Merge is the reverse of [Split]: it replaces the fields of the struct S with one field.
func Merge[S, B any](field string, join func(S) (B, error), split func(B) (S, error)) Op {
	p := newFieldSplit(field, split, join)

	return &op{
		up: p.combine, down: p.separate,
		shape: func(f Fields, dir Direction) error { return p.shape(f, dir == Down) },
		doc:   OpDoc{Text: fmt.Sprintf("merge %s into %s", p, field), Loss: LossUp | LossDown},
	}
}

// A fieldSplit converts between one field of type W and the fields of the struct S.
type fieldSplit[W, S any] struct {
	field string
	split func(W) (S, error)
	join  func(S) (W, error)
	whole Shape
	parts Fields
	err   error // set if the op is invalid; reported by Define
}

func newFieldSplit[W, S any](field string, split func(W) (S, error), join func(S) (W, error)) *fieldSplit[W, S] {
	p := &fieldSplit[W, S]{field: field, split: split, join: join}

	whole, errW := valueShape(reflect.TypeFor[W]())
	parts, errS := valueShape(reflect.TypeFor[S]())
	p.whole, p.err = whole, errors.Join(errW, errS)

	fields, ok := parts.Fields()
	p.parts = fields

	switch {
	case split == nil || join == nil:
		p.err = errBothWays
	case p.err == nil && (!ok || len(fields) == 0):
		p.err = fmt.Errorf("the parts must be the fields of a struct, not %s", reflect.TypeFor[S]())
	}

	for name, f := range fields {
		if f.OmitEmpty {
			p.err = fmt.Errorf("part %s must not have omitempty: set it in the versioned types instead", name)
		}
	}

	return p
}

// String returns the names of the parts.
func (p *fieldSplit[W, S]) String() string {
	return strings.Join(slices.Sorted(maps.Keys(p.parts)), ", ")
}

// separate splits the field of d.
func (p *fieldSplit[W, S]) separate(d *Doc) error {
	w, err := Get[W](d, p.field)
	if err != nil {
		return err
	}

	s, err := protect(ClassTransform, func() (S, error) { return p.split(w) })
	if err != nil {
		return at(p.field, err)
	}

	b, err := marshal(&s)
	if err != nil {
		return at(p.field, err)
	}

	fields, err := wire.SplitMap(b, nil)
	if err != nil {
		return at(p.field, classify(err))
	}

	d.Delete(p.field)

	for _, f := range fields {
		if d.Has(string(f.Name)) {
			return present(string(f.Name))
		}

		d.fields = append(d.fields, f)
	}

	return nil
}

// combine joins the fields of d.
func (p *fieldSplit[W, S]) combine(d *Doc) error {
	b := wire.JoinMap(nil, d.take(slices.Collect(maps.Keys(p.parts))))

	var s S
	if err := unmarshal(b, &s, d.limits); err != nil {
		return err
	}

	w, err := protect(ClassTransform, func() (W, error) { return p.join(s) })
	if err != nil {
		return at(p.field, err)
	}

	if d.Has(p.field) {
		return present(p.field)
	}

	return Set(d, p.field, w)
}

// shape applies the split, or else the merge, to the shapes in f.
func (p *fieldSplit[W, S]) shape(f Fields, separate bool) error {
	if p.err != nil {
		return p.err
	}

	one := Fields{p.field: {Shape: p.whole}}
	if separate {
		return exchange(f, one, p.parts)
	}

	return exchange(f, p.parts, one)
}

// exchange replaces fields of f by others.
func exchange(f, old, fresh Fields) error {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if err := holds(f, name, old[name].Shape); err != nil {
			return err
		}

		delete(f, name)
	}

	for _, name := range slices.Sorted(maps.Keys(fresh)) {
		if _, dup := f[name]; dup {
			return fmt.Errorf("field %s already exists", name)
		}

		f[name] = Field{Shape: fresh[name].Shape, adopt: true}
	}

	return nil
}
