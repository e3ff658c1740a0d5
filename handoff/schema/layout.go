package schema

import "github.com/segue-cluster/segue/internal/wire"

// A layout describes how the codec encodes the structs nested in a field. It is nil if the field has no struct
// that ops can reach.
type layout struct {
	form  form
	slots []slot  // for a struct: its fields in encoding order
	elem  *layout // for a list, map or pointer: the layout of its elements or target
}

func layoutOf(n *node) *layout {
	switch n.form {
	case formStruct:
		return &layout{form: formStruct, slots: slots(n.fields)}
	case formList, formMap, formPointer:
	case formScalar, formArray, formBack, formCustom:
		return nil
	}

	elem := layoutOf(n.elem)
	if elem == nil {
		return nil
	}

	return &layout{form: n.form, elem: elem}
}

// settle normalizes b to the bytes that the codec would write.
func (l *layout) settle(b []byte) ([]byte, error) {
	if l == nil || isNil(b) {
		return b, nil
	}

	switch l.form { //nolint:exhaustive // the only other form of a layout is a struct, handled below
	case formList:
		return overList(b, l.elem.settle)
	case formMap:
		return overMap(b, l.elem.settle)
	case formPointer:
		return l.elem.settle(b)
	}

	fields, err := wire.SplitMap(b, nil)
	if err != nil {
		return nil, classify(err)
	}

	d := Doc{fields: fields, nested: true}

	return d.encode(l.slots)
}
