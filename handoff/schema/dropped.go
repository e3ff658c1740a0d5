package schema

import (
	"slices"
	"strings"
)

// Dropped returns the paths of the fields of version v that a later step removes with [Drop], such as
// "Items[].Price". It follows a field through [Rename], but through no other change of its path.
//
// Unsupported: only Segue's own packages may use it.
func Dropped(s Schema, v Version) (paths []string) {
	for _, step := range slices.Backward(s.core().steps) {
		if step.from >= v {
			paths = droppedBefore(step.ops, "", paths)
		}
	}

	return paths
}

// droppedBefore walks backwards through ops, which apply to the struct at the path prefix. Given the paths of the
// fields that later ops drop, it returns their paths before ops, plus those of the fields that ops drop.
func droppedBefore(ops []Op, prefix string, paths []string) []string {
	for _, o := range slices.Backward(ops) {
		switch o := o.(type) {
		case *inside:
			inner := prefix + o.field
			if o.form != formStruct {
				inner += "[]"
			}

			paths = droppedBefore(o.ops, inner+".", paths)
		case *op:
			paths = o.names.undo(prefix, paths)
		}
	}

	return paths
}

// A nameChange has the names of a field before and after an op, "" where it does not exist.
type nameChange struct{ older, newer string }

func (c nameChange) undo(prefix string, paths []string) (earlier []string) {
	for _, path := range paths {
		switch rest, ok := strings.CutPrefix(path, prefix+c.newer); {
		case !ok, c.newer == "", rest != "" && rest[0] != '.' && rest[0] != '[':
			earlier = append(earlier, path)
		case c.older != "":
			earlier = append(earlier, prefix+c.older+rest)
		}
	}

	if c.older != "" && c.newer == "" {
		earlier = append(earlier, prefix+c.older)
	}

	return earlier
}
