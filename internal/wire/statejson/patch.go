package statejson

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/internal/wire"
)

// Patch applies an edit that is a JSON merge patch (RFC 7396) to the view's JSON, and returns an edit that
// replaces the whole state. Unlike the RFC it refuses to merge an object into a list or into the placeholder of a
// hidden value, because the RFC would discard the existing value.
func (w *View) Patch(edit Edit) (Edit, error) {
	patch, err := parse(edit.JSON, edit.Memory)
	if err != nil {
		return edit, err
	}

	m := merger{output{memory: edit.Memory}, edit.Exact}
	m.merge(w.root, w.JSON, patch, place{})
	edit.JSON, edit.Exact = m.json, true

	return edit, m.err
}

type merger struct {
	output

	exact bool // the patch was written for this very state, so its placeholders are still valid
}

func hasPlaceholder(t raw) bool {
	return bytes.Contains(t, []byte(`"`+maskPrefix)) || bytes.Contains(t, []byte(`"`+opaquePrefix))
}

func isPlaceholder(t raw) bool { return t.is('"') && hasPlaceholder(t) }

func (m *merger) merge(t reflect.Type, current, patch raw, at place) {
	switch {
	case m.err != nil:
	case patch == nil, bytes.Equal(current, patch) && !patch.is('{'):
		m.writeRaw(current)
	case at.depth > maxDepth:
		m.err = invalid(at, "nested more than %d deep", maxDepth)
	case patch.is('{') && current.is('['):
		m.err = invalid(at, "an object cannot be merged into a list; give the whole list")
	case patch.is('{') && isPlaceholder(current):
		m.err = invalid(at, "an object cannot be merged into a hidden value; replace it with put")
	case patch.is('{'):
		m.objects(t, current, maps.Collect(patch.members()), at)
	case !m.exact && hasPlaceholder(patch):
		m.err = invalid(at, "a placeholder may stand for another value by now; give the etag of the state that it is from")
	default:
		m.writeRaw(patch)
	}
}

// objects merges a patch into the JSON of a value of type t. A current value that is not an object counts as an empty one.
func (m *merger) objects(t reflect.Type, current raw, patch map[string]raw, at place) {
	m.write("{")

	for name, value := range current.members() {
		m.member(t, value, patch[name], at.member(name))
		delete(patch, name)
	}

	for _, name := range slices.Sorted(maps.Keys(patch)) {
		m.member(t, nil, patch[name], at.member(name))
	}

	m.write("}")
}

// member merges one member of an object. It omits a member whose patch is null, unless [View.Apply] needs to see the null.
func (m *merger) member(parent reflect.Type, current, patch raw, at place) {
	if t, keepsNull := memberOf(parent, at.name); keepsNull || !patch.is('n') {
		m.name(at.name)
		m.merge(t, current, patch, at)
	}
}

// memberOf returns the type of a member of an object of type t. Either type is nil for plain JSON. A masked field keeps
// a null because it must be cleared explicitly, and an unknown field so that the misspelling is refused.
func memberOf(t reflect.Type, name string) (_ reflect.Type, keepsNull bool) {
	if t == nil {
		return nil, false
	}

	switch l := layoutOf(t); l.form {
	case formPointer:
		return memberOf(t.Elem(), name)
	case formSection:
		return memberOf(wire.HeldBy(t), name)
	case formMap:
		return t.Elem(), false
	case formVariant:
		if l.custom.Family != wire.FamilyAny {
			return l.custom.Variants[name], false
		}

		if tag, ok := strings.CutPrefix(name, "$"); ok {
			return l.custom.Variants[tag], false
		}

		return t, false
	case formStruct:
		for _, f := range l.fields {
			if f.name == name {
				return t.FieldByIndex(f.index).Type, f.masked
			}
		}

		return nil, true
	case formScalar, formLeaf, formBytes, formList:
	}

	return nil, false
}
