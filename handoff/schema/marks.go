package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// KeyBy declares that the field key identifies the elements of a list of structs. Both names are those after the
// step's preceding ops. It does not change the state, but affects this step's [Residue]: an element's residue is
// restored even if its other fields have changed. Without a key, residue is restored only to an unchanged element,
// at any position in the list.
func KeyBy(list, key string) Op {
	return mark(fmt.Sprintf("tell the elements of %s apart by %s", list, key), func(f Fields) error {
		had, ok := f[list]
		if !ok {
			return fmt.Errorf("field %s does not exist", list)
		}

		inner, err := innerFields(had, formList)
		if err != nil {
			return fmt.Errorf("field %s %w", list, err)
		}

		k, ok := inner[key]

		switch {
		case !ok:
			return fmt.Errorf("the elements of %s have no field %s", list, key)
		case k.Shape.n.form != formScalar:
			return fmt.Errorf("field %s is %s, which cannot be a key", key, k.Shape.title())
		}

		k.key = true
		inner[key] = k
		had.Shape = Shape{had.Shape.n.with(inner)}
		f[list] = had

		return nil
	})
}

// Group declares that fields, as the preceding ops left them, are meaningful only together. It
// does not change the state, but affects this step's [Residue]: the fields are restored
// together, or not at all if one of them has changed.
func Group(fields ...string) Op {
	fields = slices.Clone(fields)

	return mark("keep together "+list(fields), func(f Fields) error {
		if len(fields) < 2 {
			return errors.New("a group needs at least two fields")
		}

		for _, name := range fields {
			had, ok := f[name]
			if !ok {
				return fmt.Errorf("field %s does not exist", name)
			}

			had.group = strings.Join(fields, "\x00")
			f[name] = had
		}

		return nil
	})
}

// mark returns an op that checks and annotates the shapes of fields, and leaves the state unchanged.
func mark(text string, check func(f Fields) error) Op {
	nothing := func(*Doc) error { return nil }

	return &op{
		up: nothing, down: nothing,
		shape: func(f Fields, _ Direction) error { return check(f) },
		doc:   OpDoc{Text: text},
		moves: true,
	}
}
