package evolve

import (
	"cmp"
	"errors"
	"fmt"
	"go/token"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/stateprobe"
)

var errNoType = errors.New("its Go type is unknown or recursive")

// A coder writes steps as Go code. It spells out struct types instead of naming them, because a frozen
// step must not follow later edits of a named type.
type coder struct {
	qualify func(importPath string) string // returns "pkg.", or "" for the file's own package
	types   map[string]stateprobe.Type     // types with their own encoding, by shape
}

func (c *coder) lens(s *step) (string, error) {
	ops, err := c.ops(s.ops)
	if err != nil {
		return "", fmt.Errorf("%s needs a step that is written by hand: %w", s.changes[0].Name, err)
	}

	return fmt.Sprintf("%sLens(%d, %q,%s)", c.qualify(schemaPath), s.from(), s.note(), ops), nil
}

// ops returns an argument list, with a line for each op if there are several.
func (c *coder) ops(ops []op) (string, error) {
	var calls []string

	for _, o := range ops {
		call, err := c.op(o)
		if err != nil {
			return "", fmt.Errorf("field %s: %w", o.field, err)
		}

		calls = append(calls, c.qualify(schemaPath)+call)
	}

	if len(calls) == 1 {
		return calls[0], nil
	}

	return "\n" + strings.Join(calls, ",\n") + ",\n", nil
}

func (c *coder) op(o op) (string, error) {
	var (
		argument string
		err      error
	)

	switch o.name {
	case "Widen":
		return fmt.Sprintf("Widen[%s, %s](%q)", o.older, o.newer, o.field), nil
	case "Rename":
		argument = strconv.Quote(o.to)
	case "Add", "Drop":
		argument, err = c.initial(cmp.Or(o.older, o.newer).String())
	default:
		argument, err = c.ops(o.inner)
	}

	return fmt.Sprintf("%s(%q, %s)", o.name, o.field, argument), err
}

// initial is [coder.zero] with empty maps in place of nil ones, which would panic at the first write.
func (c *coder) initial(shape string) (string, error) {
	t, err := c.goType(shape)

	switch {
	case err != nil:
		return "", err
	case strings.HasPrefix(shape, "map["):
		return t + "{}", nil
	case !strings.Contains(shape, "map["), strings.HasPrefix(shape, "[]"):
	case strings.HasPrefix(shape, "{"):
		fields, err := c.initialFields(shape)

		return t + "{" + fields + "}", err
	case strings.HasPrefix(shape, "["):
		length, elemShape, _ := strings.Cut(shape[1:], "]")
		n, _ := strconv.Atoi(length)
		elem, err := c.initial(elemShape)

		return t + "{" + strings.Join(slices.Repeat([]string{elem}, n), ", ") + "}", err
	}

	return c.zero(shape)
}

// initialFields returns the elements of a struct's literal that contain maps.
func (c *coder) initialFields(text string) (string, error) {
	shape, err := schema.ParseShape(text)
	if err != nil {
		return "", err
	}

	fields, _ := shape.Fields()

	var elements []string

	for i, name := range slices.Sorted(maps.Keys(fields)) {
		if field := fields[name].Shape.String(); strings.Contains(field, "map[") {
			value, err := c.initial(field)
			if err != nil {
				return "", err
			}

			elements = append(elements, fieldName(i, name)+": "+value)
		}
	}

	return strings.Join(elements, ", "), nil
}

// fieldName returns the Go name for field i of a generated struct: its encoded name if that is an exported
// identifier, and otherwise a numbered name such as Field1.
func fieldName(i int, name string) string {
	if token.IsIdentifier(name) && token.IsExported(name) {
		return name
	}

	return "Field" + strconv.Itoa(i+1)
}

// zero returns the zero value of a shape, as an expression of a type with that shape.
func (c *coder) zero(shape string) (string, error) {
	t, err := c.goType(shape)
	_, isNumber := numbers[shape]

	switch {
	case isNumber:
		return t + "(0)", err
	case shape == "string":
		return `""`, err
	case shape == "bool":
		return "false", err
	case strings.HasPrefix(t, "*"):
		return "(" + t + ")(nil)", err
	case strings.HasPrefix(t, "[]"), shape == "any":
		return t + "(nil)", err
	case strings.HasPrefix(t, "["), strings.HasPrefix(shape, "{"), shape == "time":
		return t + "{}", err
	}

	return "*new(" + t + ")", err
}

// goType returns a type with the given shape; see [schema.Shape.String].
func (c *coder) goType(shape string) (string, error) {
	_, isNumber := numbers[shape]
	own := c.types[shape]
	event, isLog := eventOfLog(shape)

	switch {
	case isLog:
		t, err := c.goType(event)

		return c.qualify(nodePath) + "EventLog[" + t + "]", err
	case isNumber, shape == "string", shape == "bool", shape == "any":
		return shape, nil
	case shape == "time":
		return c.qualify("time") + "Time", nil
	case strings.HasPrefix(shape, "bytes"):
		return cmp.Or(strings.TrimPrefix(shape, "bytes"), "[]") + "byte", nil
	case token.IsIdentifier(own.Name):
		return c.qualify(own.Package) + own.Name, nil
	case strings.HasPrefix(shape, "{"):
		return c.structType(shape)
	case strings.HasPrefix(shape, "map["):
		return c.mapType(strings.TrimPrefix(shape, "map["))
	case strings.HasPrefix(shape, "*"), strings.HasPrefix(shape, "["):
		end := strings.IndexAny(shape, "*]") + 1
		elem, err := c.goType(shape[end:])

		return shape[:end] + elem, err
	}

	return "", errNoType
}

// mapType returns the Go type of a map shape. Text is the part of the shape after "map[", that is "KEY]VALUE".
func (c *coder) mapType(text string) (string, error) {
	for i, r := range text {
		if r == ']' && strings.Count(text[:i], "[") == strings.Count(text[:i], "]") {
			key, keyErr := c.goType(text[:i])
			value, valueErr := c.goType(text[i+1:])

			return "map[" + key + "]" + value, cmp.Or(keyErr, valueErr)
		}
	}

	return "", errNoType
}

func (c *coder) structType(text string) (string, error) {
	shape, err := schema.ParseShape(text)
	if err != nil {
		return "", err
	}

	fields, _ := shape.Fields()

	var lines []string

	for i, name := range slices.Sorted(maps.Keys(fields)) {
		t, err := c.goType(fields[name].Shape.String())
		if err != nil {
			return "", err
		}

		goName, tag := fieldName(i, name), name
		if fields[name].OmitEmpty {
			tag += ",omitempty"
		}

		if tag != goName {
			t += fmt.Sprintf(" `json:%q msgpack:%q`", name, tag)
		}

		lines = append(lines, goName+" "+t)
	}

	return "struct{" + strings.Join(lines, "; ") + "}", nil
}
