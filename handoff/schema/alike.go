package schema

// alike reports whether the shape g, derived by ops, matches the declared shape w. It ignores omitempty on fields
// that an op added or converted (Field.adopt), because an op is given a field's type but not its struct tag.
func alike(g, w *node) bool {
	if g == nil || w == nil {
		return g == w
	}

	if g.form != w.form || g.scalar != w.scalar || g.size != w.size || len(g.fields) != len(w.fields) {
		return false
	}

	for name, f := range g.fields {
		if other, ok := w.fields[name]; !ok || !f.explains(other) {
			return false
		}
	}

	return (g.elem == nil || alike(g.elem, w.elem)) && (g.key == nil || alike(g.key, w.key))
}

// explains reports whether the field f, derived by ops, matches the declared field w.
func (f Field) explains(w Field) bool {
	return alike(f.Shape.n, w.Shape.n) && (f.OmitEmpty == w.OmitEmpty || f.adopt)
}
