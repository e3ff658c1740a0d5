package answers

import "slices"

// A Change declares that a field of a handler's [Outcome] may differ between releases. It is part of the wire
// format.
type Change struct {
	Handler string `msgpack:"h"` // kind.handler
	Field   string `msgpack:"f"` // path of the field; covers nested fields too
	Why     string `msgpack:"w"` // "" if the field is volatile: it always differs, like a host name
}

// InEffect returns the declarations that apply between two releases: volatile fields, and changes that only one of
// them declares. A change thus expires once both releases declare it, and also applies to a rollout from the newer
// release to the older.
func InEffect(a, b []Change) Changes {
	return slices.DeleteFunc(slices.Concat(a, b), func(c Change) bool {
		return c.Why != "" && slices.Contains(a, c) && slices.Contains(b, c)
	})
}

// Changes are declarations that are in effect.
type Changes []Change

// Declare reports whether a field of a handler may differ.
func (cs Changes) Declare(handler, field string) bool {
	return slices.ContainsFunc(cs, func(c Change) bool { return c.Handler == handler && Covers(c.Field, field) })
}
