package schema

import (
	"bytes"
	"fmt"

	"github.com/segue-cluster/segue/internal/wire"
)

// Difference returns the path of the first field, by wire name, in which two encoded states of
// version v differ, such as "Items[3].Price". It returns "" if they are equal or differ at the
// top level. The path contains no state data: for a map, it names the field but not the key.
//
// Unsupported: only Segue's own packages may use it.
func Difference(s Schema, v Version, a, b []byte) string {
	c := s.core()
	if bytes.Equal(a, b) || !c.knows(v) {
		return ""
	}

	return c.at(v).shape.n.difference(a, b)
}

func (n *node) difference(a, b []byte) string {
	if n == nil {
		return ""
	}

	switch n.form {
	case formStruct:
		return n.differentField(a, b)
	case formList, formArray:
		x, errX := wire.SplitList(a)
		y, errY := wire.SplitList(b)

		if errX != nil || errY != nil || len(x) != len(y) {
			return ""
		}

		for i := range x {
			if !bytes.Equal(x[i], y[i]) {
				return fmt.Sprintf("[%d]%s", i, within(n.elem.difference(x[i], y[i])))
			}
		}
	case formPointer:
		return n.elem.difference(a, b)
	case formScalar, formMap, formBack, formCustom:
	}

	return ""
}

func (n *node) differentField(a, b []byte) string {
	x, errX := wire.SplitMap(a, nil)
	y, errY := wire.SplitMap(b, nil)

	if errX != nil || errY != nil {
		return ""
	}

	for _, f := range x {
		v, ok := fieldOf(y, f.Name)

		switch {
		case !ok:
			return string(f.Name)
		case !bytes.Equal(v, f.Value):
			return string(f.Name) + within(n.fields[string(f.Name)].Shape.n.difference(f.Value, v))
		}
	}

	for _, f := range y {
		if _, ok := fieldOf(x, f.Name); !ok {
			return string(f.Name)
		}
	}

	return ""
}

func fieldOf(fields []wire.Field, name []byte) ([]byte, bool) {
	for _, f := range fields {
		if bytes.Equal(f.Name, name) {
			return f.Value, true
		}
	}

	return nil, false
}

// within returns path in the form in which it is appended to its parent's path.
func within(path string) string {
	if path == "" || path[0] == '[' {
		return path
	}

	return "." + path
}
