package schema

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// A difference lists the names of the fields that were removed, added or changed between two sets of fields.
type difference struct {
	gone, fresh, changed []string
}

func (d difference) empty() bool { return len(d.gone)+len(d.fresh)+len(d.changed) == 0 }

func (d difference) String() string {
	var parts []string

	for _, p := range []struct {
		what  string
		names []string
	}{{"remain", d.gone}, {"are missing", d.fresh}, {"differ", d.changed}} {
		if len(p.names) > 0 {
			parts = append(parts, fmt.Sprintf("these fields %s: %s", p.what, strings.Join(p.names, ", ")))
		}
	}

	return strings.Join(parts, "; ")
}

// diff compares the fields that ops derived with those that a version declares.
func diff(got, want Fields) difference {
	var d difference

	for _, name := range slices.Sorted(maps.Keys(got)) {
		g := got[name]

		w, ok := want[name]
		if !ok {
			d.gone = append(d.gone, name)
		} else if !g.explains(w) {
			d.changed = append(d.changed, name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(want)) {
		if _, ok := got[name]; !ok {
			d.fresh = append(d.fresh, name)
		}
	}

	return d
}

// propose returns one error for each difference between the derived and the declared fields. Each suggests the
// missing op.
func propose(got, want Fields) error {
	d := diff(got, want)

	var errs []error

	for _, name := range d.gone {
		g := got[name]

		var twins []string

		for _, n := range d.fresh {
			if w := want[n]; w.Shape.Equal(g.Shape) && w.OmitEmpty == g.OmitEmpty {
				twins = append(twins, fmt.Sprintf("schema.Rename(%q, %q)", name, n))
			}
		}

		hint := fmt.Sprintf("add schema.Drop(%q, %s)", name, literal(g.Shape))
		if len(twins) > 0 {
			hint = fmt.Sprintf("if it was renamed, add %s; otherwise %s", strings.Join(twins, " or "), strings.TrimPrefix(hint, "add "))
		}

		errs = append(errs, fmt.Errorf("field %s (%s) was removed without an op: %s", name, g.Shape.title(), hint))
	}

	for _, name := range d.fresh {
		w := want[name]
		errs = append(errs, fmt.Errorf("field %s (%s) was added without an op: add schema.Add(%q, %s), or schema.Rename if it was renamed",
			name, w.Shape.title(), name, literal(w.Shape)))
	}

	for _, name := range d.changed {
		errs = append(errs, flatten(proposeChange(name, got[name], want[name]))...)
	}

	return errors.Join(errs...)
}

// proposeChange is [propose] for a field that both versions have.
func proposeChange(name string, g, w Field) error {
	if g.Shape.IsZero() || w.Shape.IsZero() {
		return fmt.Errorf("an op left field %s without a type", name)
	}

	if alike(g.Shape.n, w.Shape.n) {
		return fmt.Errorf("field %s changed its omitempty option without an op: restore the tag, or add schema.Convert with two "+
			"identity functions", name)
	}

	if err := proposeInside(name, g, w); err != nil {
		return err
	}

	a, b := g.Shape.title(), w.Shape.title()
	if a == b {
		a, b = g.Shape.String(), w.Shape.String()
	}

	return fmt.Errorf("field %s changed from %s to %s without an op: add %sschema.Convert(%q, func(%[2]s) (%[3]s, error), "+
		"func(%[3]s) (%[2]s, error))",
		name, a, b, shorter(name, g.Shape, w.Shape), name)
}

// shorter suggests a simpler op than Convert, followed by " or ". It returns "" if none applies.
func shorter(name string, g, w Shape) string {
	a, okA := spanOfShape(g)
	b, okB := spanOfShape(w)

	switch {
	case okA && okB && b.holds(a):
		return fmt.Sprintf("schema.Widen[%s, %s](%q) or ", g.title(), w.title(), name)
	case okA && okB && a.holds(b):
		return fmt.Sprintf("schema.Narrow[%s, %s](%q) or ", g.title(), w.title(), name)
	case w.n.form == formList && (Shape{w.n.elem}).Equal(g):
		return fmt.Sprintf("schema.Wrap[%s](%q) or ", g.title(), name)
	case g.n.form == formList && (Shape{g.n.elem}).Equal(w):
		return fmt.Sprintf("schema.Head[%s](%q) or ", w.title(), name)
	}

	return ""
}

// spanOfShape returns the range of a numeric shape, and false for any other.
func spanOfShape(s Shape) (span, bool) {
	if s.n.typ == nil || s.n.form != formScalar || s.n.typ.Kind() < reflect.Int || s.n.typ.Kind() > reflect.Float64 {
		return span{}, false
	}

	return spanOf(s.n.typ), true
}

// proposeInside is [propose] for the structs nested in a field. It returns nil unless both versions have them.
func proposeInside(name string, g, w Field) error {
	for _, way := range []struct {
		form form
		op   string
	}{{formStruct, "In"}, {formList, "Each"}, {formMap, "EachValue"}} {
		from, errG := innerFields(g, way.form)
		to, errW := innerFields(w, way.form)

		if errG != nil || errW != nil || (g.OmitEmpty && way.form == formStruct) {
			continue
		}

		inner := propose(from, to)
		if inner == nil { // the structs match, so the difference is in a pointer to them or in the map's key type
			return nil
		}

		var errs []error
		for _, err := range flatten(inner) {
			errs = append(errs, fmt.Errorf("in field %s: %w; wrap the op in schema.%s(%q, ...)", name, err, way.op, name))
		}

		return errors.Join(errs...)
	}

	return nil
}

// literal returns a Go expression for the zero value of a shape, as the default in a suggested op. For a map it
// returns an empty map, because a write to a nil map panics.
func literal(s Shape) string {
	if s.n == nil {
		return "..."
	}

	switch s.n.form {
	case formScalar:
		switch {
		case s.n.scalar == "string" && s.title() == "string":
			return `""`
		case s.n.scalar == "bool" && s.title() == "bool":
			return "false"
		case s.n.scalar == "string":
			return s.title() + `("")`
		case s.n.scalar == "bool":
			return s.title() + "(false)"
		case s.n.scalar == "any" || strings.HasSuffix(s.n.scalar, ")"):
			return "*new(" + s.title() + ")"
		case s.n.scalar == "time":
			return "time.Time{}"
		case strings.HasPrefix(s.n.scalar, "bytes["):
			return s.title() + "{}"
		case s.n.scalar == "bytes":
			return s.title() + "(nil)"
		}

		return s.title() + "(0)"
	case formPointer, formList, formBack: // formBack is a recursive reference to an enclosing type
		if title := s.title(); strings.HasPrefix(title, "*") {
			return "(" + title + ")(nil)"
		}

		return s.title() + "(nil)"
	case formCustom:
		return "*new(" + s.title() + ")"
	case formArray, formStruct, formMap:
		return s.title() + "{}"
	}

	return "..."
}
