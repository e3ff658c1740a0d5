package statejson

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// A Comparison says how two states of one type differ.
type Comparison struct {
	Changes []Change // the first ones
	Total   int
	// Fields has the first change of each field. Its path is that of the field: it ends at any map, list or interface.
	Fields []Change
}

// Compare returns the differences between two views. A masked field that differs has its placeholder as both values.
func Compare(before, after *View) Comparison {
	var c Comparison

	d := differ{found: func(at place, was, is raw) { c.note(fieldAt(after.root, at), was, is) }}
	d.compare(before.JSON, after.JSON, place{})

	var masked []reference

	for ref, was := range before.originals {
		if is, both := after.originals[ref]; both && ref.field != nil && !reflect.DeepEqual(was.value.Interface(), is.value.Interface()) {
			masked = append(masked, ref)
		}
	}

	slices.SortFunc(masked, func(a, b reference) int { return strings.Compare(a.text, b.text) })

	for _, ref := range masked {
		placeholder := format(ref.text)
		d.add(placeholder, placeholder, before.originals[ref].at)
	}

	c.Changes, c.Total = d.changes, d.total

	return c
}

func (c *Comparison) note(field string, before, after raw) {
	if !slices.ContainsFunc(c.Fields, func(known Change) bool { return known.Path == field }) && len(c.Fields) < maxFields {
		c.Fields = append(c.Fields, Change{Path: field, Before: describe(before), After: describe(after)})
	}
}

// maxFields bounds the fields of a comparison. Only a recursive type has so many.
const maxFields = 1000

// fieldAt returns the path to a place in a value of a type, as far as it leads through the fields of structs.
func fieldAt(t reflect.Type, at place) string {
	var steps []*place
	for p := &at; p.parent != nil; p = p.parent {
		steps = append(steps, p)
	}

	reached := &place{}

	for _, step := range slices.Backward(steps) {
		for layoutOf(t).form == formPointer {
			t = t.Elem()
		}

		fields := layoutOf(t).fields

		i, found := slices.BinarySearchFunc(fields, step.name, func(f field, name string) int { return cmp.Compare(f.name, name) })
		if !found {
			break
		}

		reached, t = step, t.FieldByIndex(fields[i].index).Type
	}

	return wire.Clip(reached.String(), maxText)
}
