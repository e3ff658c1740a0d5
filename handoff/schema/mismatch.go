package schema

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// A Mismatch is a field in which two encoded values differ.
//
// Unsupported: only Segue's own packages may use it.
type Mismatch struct {
	// Path has wire names, and "[]" for any element of a list or map, as in "Items[].Price". It
	// contains no data, and is empty for the value as a whole.
	Path string

	n    *node
	a, b []byte // nil if the field is absent
}

// Values returns both values of the field as text, in JSON where possible.
func (m Mismatch) Values() (a, b string) { return m.n.text(m.a), m.n.text(m.b) }

// Mismatches returns the fields in which two encodings of version v differ, each path once. Lists
// of unequal length and maps with unequal keys differ as a whole. A nil list or map equals an
// empty one.
//
// Unsupported: only Segue's own packages may use it.
func Mismatches(s Schema, v Version, a, b []byte) []Mismatch {
	var (
		found mismatches
		root  *node
	)

	if c := s.core(); c.knows(v) {
		root = c.at(v).shape.n
	}

	found.compare(root, "", a, b)

	return found
}

type mismatches []Mismatch

func (ms *mismatches) compare(n *node, path string, a, b []byte) {
	if bytes.Equal(a, b) || (n != nil && ms.descend(n, path, a, b)) {
		return
	}

	if !slices.ContainsFunc(*ms, func(m Mismatch) bool { return m.Path == path }) {
		*ms = append(*ms, Mismatch{Path: path, n: n, a: a, b: b})
	}
}

// descend compares the parts of two values. It reports false if they also differ as a whole.
func (ms *mismatches) descend(n *node, path string, a, b []byte) bool {
	switch n.form {
	case formStruct:
		return ms.compareFields(n, path, a, b)
	case formList, formArray:
		return ms.compareElements(n.elem, path+"[]", a, b)
	case formMap:
		return ms.compareEntries(n.elem, path+"[]", a, b)
	case formPointer:
		if absent(a) || absent(b) {
			return absent(a) == absent(b)
		}

		ms.compare(n.elem, path, a, b)

		return true
	case formScalar, formBack, formCustom:
	}

	return false
}

func (ms *mismatches) compareFields(n *node, path string, a, b []byte) bool {
	x, errX := wire.SplitMap(a, nil)
	y, errY := wire.SplitMap(b, nil)

	if errX != nil || errY != nil {
		return false
	}

	if path != "" {
		path += "."
	}

	for _, name := range slices.Sorted(maps.Keys(n.fields)) {
		first, _ := fieldOf(x, []byte(name))
		second, _ := fieldOf(y, []byte(name))
		ms.compare(n.fields[name].Shape.n, path+name, first, second)
	}

	return true
}

func (ms *mismatches) compareElements(elem *node, path string, a, b []byte) bool {
	x, okX := partsOf(a, wire.SplitList)
	y, okY := partsOf(b, wire.SplitList)

	if !okX || !okY || len(x) != len(y) {
		return false
	}

	for i := range x {
		ms.compare(elem, path, x[i], y[i])
	}

	return true
}

func (ms *mismatches) compareEntries(elem *node, path string, a, b []byte) bool {
	x, okX := partsOf(a, wire.SplitPairs)
	y, okY := partsOf(b, wire.SplitPairs)

	if !okX || !okY || !slices.EqualFunc(x, y, func(p, q wire.Field) bool { return bytes.Equal(p.Name, q.Name) }) {
		return false
	}

	for i := range x {
		ms.compare(elem, path, x[i].Value, y[i].Value)
	}

	return true
}

// partsOf splits a list or map, which may be absent.
func partsOf[T any](b []byte, split func([]byte) ([]T, error)) ([]T, bool) {
	if absent(b) {
		return nil, true
	}

	parts, err := split(b)

	return parts, err == nil
}

// absent reports whether a value was omitted or is nil.
func absent(b []byte) bool {
	const msgpackNil = 0xc0

	return len(b) == 0 || b[0] == msgpackNil
}

// text formats an encoded value of the shape.
func (n *node) text(b []byte) string {
	if len(b) == 0 {
		return "(empty)"
	}

	t := reflect.TypeFor[any]()
	if n != nil && n.typ != nil {
		t = n.typ
	}

	v := reflect.New(t).Interface()
	if wire.Unmarshal(b, v, wire.TransferLimits()) == nil {
		if text, err := wirejson.Marshal(v); err == nil {
			return string(text)
		}
	}

	return fmt.Sprintf("msgpack %x", b)
}
