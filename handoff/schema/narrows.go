package schema

import "slices"

// Narrows reports whether the step from version v may lose data that a value of that version holds. Unlike the step's [Loss], it
// disregards changes to the fields that the step has added, such as a [Convert] that only guards the way back.
//
// Unsupported: only Segue's own packages may use it.
func Narrows(s Schema, v Version) bool {
	steps := s.core().steps

	switch i := slices.IndexFunc(steps, func(s *step) bool { return s.from == v }); {
	case i < 0:
		return false
	case len(steps[i].ops) > 0:
		return narrows(steps[i].ops)
	default:
		return slices.ContainsFunc(steps[i].docs(), func(doc OpDoc) bool { return doc.Loss.In(Up) })
	}
}

func narrows(ops []Op) bool {
	added := map[string]bool{} // the fields that hold none of the older version's data

	for _, each := range ops {
		loses := each.Doc().Loss.In(Up)

		switch o := each.(type) {
		case *inside:
			loses = !added[o.field] && narrows(o.ops)
		case *op:
			switch {
			case o.field != "":
				loses = loses && !added[o.field]
			case o.names.newer != "":
				added[o.names.newer] = o.names.older == "" || added[o.names.older]
			default:
				clear(added)
			}
		default:
			clear(added) // the op may move other data into them
		}

		if loses {
			return true
		}
	}

	return false
}
