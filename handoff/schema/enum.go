package schema

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
)

// Enum maps the values of a field through a one-to-one table. A value that is not in the table is replaced by the
// argument newer in an upgrade and by the argument older in a downgrade, so the original is lost.
//
// The table is copied. The zero value needs an entry like any other.
func Enum[A, B comparable](field string, table map[A]B, newer B, older A) Op {
	up := maps.Clone(table)
	down := make(map[B]A, len(up))

	for a, b := range up {
		down[b] = a
	}

	o := conversion(field, OpDoc{
		Text: fmt.Sprintf("replace the values of %s, from %s to %s", field, reflect.TypeFor[A](), reflect.TypeFor[B]()),
		Loss: LossUp | LossDown,
	}, lookup(up, newer), lookup(down, older))

	switch {
	case len(up) == 0:
		o.fits(errors.New("the mapping is empty"))
	case len(down) < len(up):
		o.fits(errors.New("two values map to the same value, so the mapping is irreversible"))
	}

	return o
}

func lookup[A, B comparable](table map[A]B, fallback B) func(A) (B, error) {
	return func(a A) (B, error) {
		if b, ok := table[a]; ok {
			return b, nil
		}

		return fallback, nil
	}
}
