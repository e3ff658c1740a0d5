package evolve

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// A step leads from the frozen shape of one Go type to its present shape.
type step struct {
	changes  []change // the changed schemas that use this step
	ops      []op
	unmarked []string // why the added fields of some messages get no node.MustUnderstand
}

// An op describes a call to generate. Its name is that of a function in package schema, such as Add or Rename.
type op struct {
	name         string
	field, to    string       // to is the new name in a Rename
	older, newer schema.Shape // the field's shapes, if the op needs them
	inner        []op
}

func (s *step) from() uint32 { return s.changes[0].Head }

func (s *step) schemas() []string {
	var names []string
	for _, c := range s.changes {
		names = append(names, c.Name)
	}

	return slices.Compact(names)
}

// note describes the step in one sentence.
func (s *step) note() string {
	text := strings.Join(describe("", s.ops), "; ")

	return strings.ToUpper(text[:1]) + text[1:] + "."
}

func describe(prefix string, ops []op) []string {
	var parts []string

	for _, o := range ops {
		switch {
		case o.inner != nil:
			parts = append(parts, describe(prefix+o.field+".", o.inner)...)
		case o.to != "":
			parts = append(parts, "rename "+prefix+o.field+" to "+o.to)
		default:
			parts = append(parts, strings.ToLower(o.name)+" "+prefix+o.field)
		}
	}

	return parts
}

// planSteps returns one step for each Go type and version.
func planSteps(changes []change, answers *Answers) ([]*step, error) {
	var steps []*step

	for _, c := range changes {
		same := func(s *step) bool {
			first := &s.changes[0]

			return first.Type == c.Type && first.older.Equal(c.older) && first.newer.Equal(c.newer)
		}

		if i := slices.IndexFunc(steps, func(s *step) bool { return same(s) && s.from() == c.Head }); i >= 0 {
			steps[i].changes = append(steps[i].changes, c)

			continue
		}

		if i := slices.IndexFunc(steps, same); i >= 0 { // reuse the ops, so that the user is not asked about renames again
			steps = append(steps, &step{changes: []change{c}, ops: steps[i].ops})

			continue
		}

		ops, err := opsBetween(cmp.Or(bareName(c.Type.Name), c.Name), c.older, c.newer, answers)
		if err != nil {
			return nil, err
		}

		steps = append(steps, &step{changes: []change{c}, ops: ops})
	}

	return steps, answers.unused()
}

// bareName removes the arguments from the name of a generic type.
func bareName(name string) string {
	name, _, _ = strings.Cut(name, "[")

	return name
}

// opsBetween returns the ops that convert a struct from the shape older to newer. Path names the struct in
// questions and errors, as TYPE or TYPE.FIELD.
func opsBetween(path string, older, newer schema.Shape, answers *Answers) ([]op, error) {
	from, wasStruct := older.Fields()
	to, isStruct := newer.Fields()

	if !wasStruct || !isStruct {
		return nil, byHand(path, older, newer)
	}

	ops, err := renames(path, from, to, answers)
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(from)) {
		was := from[name]

		switch is, stays := to[name]; {
		case !stays:
			ops = append(ops, op{name: "Drop", field: name, older: was.Shape})
		case was.OmitEmpty != is.OmitEmpty:
			return nil, byHand(path, schema.Fields{name: was}.Shape(), schema.Fields{name: is}.Shape())
		case !was.Shape.Equal(is.Shape):
			o, err := retype(path, name, was.Shape, is.Shape, answers)
			if err != nil {
				return nil, err
			}

			ops = append(ops, o)
		}
	}

	for _, name := range missing(to, from) {
		ops = append(ops, op{name: "Add", field: name, newer: to[name].Shape})
	}

	return ops, nil
}

// missing returns the sorted names that are in a but not in b.
func missing(a, b schema.Fields) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(name string) bool { _, ok := b[name]; return ok })
}

// renames finds the renamed fields, and gives them their new names in from.
func renames(path string, from, to schema.Fields, answers *Answers) ([]op, error) {
	var ops []op

	rename := func(old, name string) {
		ops, from[name] = append(ops, op{name: "Rename", field: old, to: name}), from[old]
		delete(from, old)
	}

	for _, old := range missing(from, to) {
		switch name := answers.renamed(path + "." + old); {
		case slices.Contains(missing(to, from), name):
			rename(old, name)
		case name != "":
			return nil, fmt.Errorf("cannot rename %s.%s to %s, which is not a new field", path, old, name)
		}
	}

	for _, old := range missing(from, to) {
		candidates := slices.DeleteFunc(missing(to, from), func(name string) bool { return !resembles(from[old].Shape, to[name].Shape) })

		name, err := answers.choose(path+"."+old, candidates)
		if err != nil {
			return nil, err
		}

		if name != "" {
			rename(old, name)
		}
	}

	return ops, nil
}

// resembles reports whether a field may have been renamed, given its shapes.
func resembles(older, newer schema.Shape) bool {
	_, wasNumber := numbers[older.String()]
	_, isNumber := numbers[newer.String()]
	was, _, _ := strings.Cut(older.String(), "{")
	is, _, _ := strings.Cut(newer.String(), "{")

	return was == is || (wasNumber && isNumber)
}

// A number is the range of a numeric shape.
type number struct {
	bits          int // bits of integer precision, without the sign; for a float, those of the significand
	signed, float bool
}

var numbers = map[string]number{
	"int8": {7, true, false}, "int16": {15, true, false}, "int32": {31, true, false}, "int64": {63, true, false},
	"uint8": {bits: 8}, "uint16": {bits: 16}, "uint32": {bits: 32}, "uint64": {bits: 64},
	"float32": {24, true, true}, "float64": {53, true, true},
}

func widens(older, newer schema.Shape) bool {
	a, wasNumber := numbers[older.String()]
	b, isNumber := numbers[newer.String()]

	return wasNumber && isNumber && b.bits >= a.bits && (b.signed || !a.signed) && (b.float || !a.float)
}

// retype returns the op for a field whose shape has changed.
func retype(path, field string, older, newer schema.Shape, answers *Answers) (op, error) {
	if widens(older, newer) {
		return op{name: "Widen", field: field, older: older, newer: newer}, nil
	}

	was, from := splitStruct(older)
	is, to := splitStruct(newer)
	name := ""

	switch container := strings.TrimSuffix(was, "*"); {
	case was != is || from.IsZero() || to.IsZero():
	case container == "":
		name = "In"
	case container == "[]":
		name = "Each"
	case strings.HasPrefix(container, "map[") && strings.Count(container, "]") == 1 && strings.HasSuffix(container, "]"):
		name = "EachValue"
	}

	if name == "" {
		return op{}, byHand(path, schema.Fields{field: {Shape: older}}.Shape(), schema.Fields{field: {Shape: newer}}.Shape())
	}

	inner, err := opsBetween(path+"."+field, from, to, answers)

	return op{name: name, field: field, inner: inner}, err
}

// splitStruct returns the text before a shape's first struct, and that struct, or the zero Shape if there is none.
func splitStruct(s schema.Shape) (string, schema.Shape) {
	prefix, rest, _ := strings.Cut(s.String(), "{")
	inner, _ := schema.ParseShape("{" + rest)

	return prefix, inner
}

func byHand(path string, older, newer schema.Shape) error {
	return fmt.Errorf("%s needs a step that is written by hand: %w", path, schema.Undeclared(older, newer))
}
