package statejson

import (
	"bytes"
	"maps"
	"slices"
)

// Patch applies an edit that is a JSON merge patch (RFC 7396) to the view's JSON, and returns an edit that
// replaces the whole state. Unlike the RFC it refuses to remove a missing member. It also refuses to merge an
// object into a list or into the placeholder of a hidden value, because the RFC would discard the existing value.
// An object that replaces null or a missing member is taken as written, including its nulls.
func (w *View) Patch(edit Edit) (Edit, error) {
	patch, err := parse(edit.JSON, edit.Memory)
	if err != nil {
		return edit, err
	}

	m := merger{output{memory: edit.Memory}, edit.Exact}
	m.merge(w.JSON, patch, place{})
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

func (m *merger) merge(current, patch raw, at place) {
	switch {
	case m.err != nil:
	case patch == nil, bytes.Equal(current, patch) && !patch.is('{'):
		m.writeRaw(current)
	case patch.is('{') && current.is('{'):
		m.objects(current, maps.Collect(patch.members()), at)
	case patch.is('{') && current.is('['):
		m.err = invalid(at, "an object cannot be merged into a list; give the whole list")
	case patch.is('{') && isPlaceholder(current):
		m.err = invalid(at, "an object cannot be merged into a hidden value; replace it with put")
	case !m.exact && hasPlaceholder(patch):
		m.err = invalid(at, "a placeholder may stand for another value by now; give the etag of the state that it is from")
	default:
		m.writeRaw(patch)
	}
}

func (m *merger) objects(current raw, patch map[string]raw, at place) {
	m.write("{")

	for name, value := range current.members() {
		// Null removes a member, except that a masked field stays with the value null. [View.Apply] refuses an edit
		// that lacks a masked field.
		if !patch[name].is('n') || bytes.HasPrefix(value, []byte(`"`+maskPrefix)) {
			m.name(name)
			m.merge(value, patch[name], at.member(name))
		}

		delete(patch, name)
	}

	for _, name := range slices.Sorted(maps.Keys(patch)) {
		if m.err == nil && patch[name].is('n') {
			m.err = invalid(at.member(name), "no such field or entry to remove")
		}

		m.name(name)
		m.merge(nil, patch[name], at.member(name))
	}

	m.write("}")
}
