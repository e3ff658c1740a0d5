package schema

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// deref returns the shape n without its leading pointers.
func (n *node) deref() *node {
	for n != nil && n.form == formPointer {
		n = n.elem
	}

	return n
}

// ordered reports whether n is a list or array, whose parts have a fixed order.
func (n *node) ordered() bool { return n.form == formList || n.form == formArray }

// inner returns the shape of a part, nil if it is unknown.
func (n *node) inner(name []byte) *node {
	if n.form == formStruct {
		return n.fields[string(name)].Shape.n
	}

	return n.elem
}

// parts splits a value of shape n into struct fields sorted by name, map entries sorted by encoded key, or
// elements named by [node.identify]. A nil map or list has zero parts. It returns false if the value cannot be
// split.
func (n *node) parts(b []byte) ([]wire.Field, bool) {
	if n == nil || none(b) {
		return nil, n != nil && (n.form == formMap || n.form == formList)
	}

	var (
		parts []wire.Field
		err   error
	)

	switch n.form {
	case formStruct:
		parts, err = wire.SplitMap(b, nil)
		slices.SortFunc(parts, func(x, y wire.Field) int { return bytes.Compare(x.Name, y.Name) })
	case formMap:
		parts, err = wire.SplitPairs(b)
	case formList, formArray:
		var values [][]byte

		values, err = wire.SplitList(b)
		parts = n.elem.identify(values)
	case formScalar, formPointer, formBack, formCustom:
		return nil, false
	}

	return parts, err == nil
}

// valueOf returns the value of the part of that name, nil if it is not there. The
// parts are sorted.
func valueOf(parts []wire.Field, name []byte) []byte {
	i, ok := slices.BinarySearchFunc(parts, name, func(f wire.Field, name []byte) int { return bytes.Compare(f.Name, name) })
	if !ok {
		return nil
	}

	return parts[i].Value
}

// none reports whether b is absent or encodes nil.
func none(b []byte) bool { return len(b) == 0 || isNil(b) }

// whole is the reverse of parts. It omits parts without a value.
func (n *node) whole(parts []wire.Field) []byte {
	parts = slices.DeleteFunc(parts, func(f wire.Field) bool { return len(f.Value) == 0 })

	switch n.form { //nolint:exhaustive // other forms with parts are encoded as lists, below
	case formStruct:
		wire.SortFields(parts)

		return wire.JoinMap(nil, parts)
	case formMap:
		return wire.JoinPairs(nil, parts)
	}

	values := make([][]byte, len(parts))
	for i, p := range parts {
		values[i] = p.Value
	}

	return wire.JoinList(nil, values)
}

// identify names list elements of shape n by a digest of their key, or else of their whole value, so that residue
// finds its element at any position. The names of duplicates also include their count and ordinal. Removing a
// duplicate thus renames the rest, and their residue no longer applies. That is intended, since it is unknown
// which duplicate was removed.
func (n *node) identify(values [][]byte) []wire.Field {
	ids := make([]uint64, len(values))
	alike := make(map[uint64]uint64, len(values))

	for i, v := range values {
		ids[i] = digest(n.keyOf(v))
		alike[ids[i]]++
	}

	parts := make([]wire.Field, len(values))
	names := make([]byte, 0, 8*len(values))
	nth := map[uint64]uint64{}

	for i, id := range ids {
		start := len(names)
		names = binary.BigEndian.AppendUint64(names, id)

		if all := alike[id]; all > 1 {
			nth[id]++
			names = binary.AppendUvarint(binary.AppendUvarint(names, all), nth[id])
		}

		parts[i] = wire.Field{Name: names[start:len(names):len(names)], Value: values[i]}
	}

	return parts
}

// keyOf returns the element's [KeyBy] field, or the whole element if it has no key.
func (n *node) keyOf(b []byte) []byte {
	n = n.deref()
	if n == nil || n.form != formStruct {
		return b
	}

	for name, f := range n.fields {
		if f.key {
			if fields, ok := n.parts(b); ok {
				return valueOf(fields, []byte(name))
			}
		}
	}

	return b
}
