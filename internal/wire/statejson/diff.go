package statejson

import (
	"maps"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

const (
	maxChanges = 100
	maxText    = 512 // of a path or value, in bytes
)

// A Change is one difference between two states. Values are JSON, shortened if they are long, and
// empty if absent. It is wire.
type Change struct {
	Path   string `msgpack:"p"`
	Before string `msgpack:"b"`
	After  string `msgpack:"a"`
}

// absent stands for a missing member or element.
type absent struct{}

type differ struct {
	changes []Change
	total   int
}

func (d *differ) compare(before, after tree, at place) {
	switch a := before.(type) {
	case object:
		if b, ok := after.(object); ok {
			d.objects(a, b, at)

			return
		}
	case []tree:
		if b, ok := after.([]tree); ok {
			d.lists(a, b, at)

			return
		}
	default:
		if before == after {
			return
		}
	}

	if d.total++; d.total <= maxChanges {
		d.changes = append(d.changes, Change{Path: wire.Clip(at.String(), maxText), Before: describe(before), After: describe(after)})
	}
}

func (d *differ) objects(before, after object, at place) {
	member := func(o object, name string) tree {
		if t, ok := o[name]; ok {
			return t
		}

		return absent{}
	}

	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)

	for _, name := range slices.Compact(names) {
		d.compare(member(before, name), member(after, name), at.member(name))
	}
}

// lists ignores a common tail, so that an insertion or removal is one change.
func (d *differ) lists(before, after []tree, at place) {
	element := func(list []tree, i int) tree {
		if i < len(list) {
			return list[i]
		}

		return absent{}
	}

	for len(before) > 0 && len(after) > 0 && reflect.DeepEqual(before[len(before)-1], after[len(after)-1]) {
		before, after = before[:len(before)-1], after[:len(after)-1]
	}

	for i := range max(len(before), len(after)) {
		d.compare(element(before, i), element(after, i), at.element(i))
	}
}

func describe(t tree) string {
	if t == (absent{}) {
		return ""
	}

	return wire.Clip(format(t), maxText)
}
