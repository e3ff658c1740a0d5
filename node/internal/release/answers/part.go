package answers

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// A layout describes a field of a schema and the fields nested in it. Its shape is zero where the schema does not
// spell the structure out: inside a variant (a value of one of several types) or a recursive type.
type layout struct {
	name, path string
	shape      schema.Shape
	optional   bool      // it is a pointer
	fields     []*layout // set for a struct
	elem       *layout   // set for a collection; see [layout.element]
}

func newLayout(name, path string, shape schema.Shape) *layout {
	l := &layout{name: name, path: path, shape: shape}

	if elem := shape.Elem(); !elem.IsZero() && strings.HasPrefix(shape.String(), "*") {
		l.optional, shape = true, elem
	}

	if elem := shape.Elem(); !elem.IsZero() {
		l.elem = newLayout("", path+"[]", elem)
	}

	fields, _ := shape.Fields()
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		l.fields = append(l.fields, newLayout(field, path+"."+field, fields[field].Shape))
	}

	return l
}

// layoutOf returns the layout of a version of a schema, at a root path.
func layoutOf(root string, s schema.Schema, v schema.Version) *layout {
	for _, r := range schema.History(s) {
		if r.Version == v {
			return newLayout("", root, r.Shape)
		}
	}

	return &layout{path: root}
}

// remove excludes a field from comparisons.
func (l *layout) remove(path string) {
	l.fields = slices.DeleteFunc(l.fields, func(field *layout) bool { return field.path == path })

	for _, field := range l.fields {
		field.remove(path)
	}

	if l.elem != nil {
		l.elem.remove(path)
	}
}

func (l *layout) element() *layout {
	if l.elem == nil {
		l.elem = &layout{path: l.path + "[]"}
	}

	return l.elem
}

type form uint8

const (
	formScalar form = iota
	formFloat
	formStruct
	formCollection
)

// A part is an encoded value, split into its fields or elements.
type part struct {
	path  string
	shape schema.Shape
	form  form
	raw   []byte
	text  string // replaces raw in a part that has no encoding
	key   []byte // set for a map entry
	parts []*part
}

// The first bytes of MessagePack values.
const (
	tagFixMap, tagMap16, tagMap32    = 0x80, 0xde, 0xdf
	tagFixList, tagList16, tagList32 = 0x90, 0xdc, 0xdd
	tagFloat32, tagFloat64           = 0xca, 0xcb
	tagNil                           = 0xc0
	fixMask                          = 0xf0
)

// split parses a value. One that is malformed becomes a scalar, and a nil collection an empty one.
func (l *layout) split(raw []byte) *part {
	p := &part{path: l.path, shape: l.shape, raw: raw}

	if len(raw) == 0 || raw[0] == tagNil {
		if !l.optional && !l.shape.Elem().IsZero() {
			p.form = formCollection
		}

		return p
	}

	switch tag := raw[0]; {
	case l.fields != nil:
		l.splitStruct(p)
	case tag&fixMask == tagFixMap, tag == tagMap16, tag == tagMap32:
		l.splitMap(p)
	case tag&fixMask == tagFixList, tag == tagList16, tag == tagList32:
		l.splitList(p)
	case tag == tagFloat32 && len(raw) == 5, tag == tagFloat64 && len(raw) == 9:
		p.form = formFloat
	}

	return p
}

func (l *layout) splitStruct(p *part) {
	fields, err := wire.SplitMap(p.raw, nil)
	if err != nil {
		return
	}

	p.form = formStruct

	for _, field := range l.fields {
		var raw []byte
		if i := slices.IndexFunc(fields, func(f wire.Field) bool { return string(f.Name) == field.name }); i >= 0 {
			raw = fields[i].Value
		}

		p.parts = append(p.parts, field.split(raw))
	}
}

func (l *layout) splitMap(p *part) {
	entries, err := wire.SplitPairs(p.raw)
	if err != nil {
		return
	}

	p.form = formCollection

	for _, e := range entries {
		entry := l.element().split(e.Value)
		entry.key = e.Name
		p.parts = append(p.parts, entry)
	}
}

func (l *layout) splitList(p *part) {
	elements, err := wire.SplitList(p.raw)
	if err != nil {
		return
	}

	p.form = formCollection

	for _, raw := range elements {
		p.parts = append(p.parts, l.element().split(raw))
	}
}

func (p *part) String() string {
	if p.text != "" {
		return p.text
	}

	return p.shape.Text(p.raw)
}

// compareHeads orders parts without looking into them: scalars by value, and others by length.
func compareHeads(a, b *part) int {
	switch {
	case a.form != b.form:
		return cmp.Compare(a.form, b.form)
	case a.form == formFloat:
		return compareFloats(a, b)
	case a.form == formScalar:
		return cmp.Or(bytes.Compare(a.raw, b.raw), cmp.Compare(a.text, b.text))
	}

	return cmp.Compare(len(a.parts), len(b.parts))
}

// Relative tolerances for float32 and float64. A sum whose terms nearly cancel has a large relative error, so
// tolerance64 also serves as an absolute tolerance.
const (
	tolerance32 = 1e-6
	tolerance64 = 1e-12
)

// compareFloats treats numbers that differ only by a rounding error as equal. Whole numbers that the type
// represents exactly, such as IDs, must match exactly.
func compareFloats(a, b *part) int {
	x, y := a.float(), b.float()

	tolerance, exact := tolerance64, float64(1<<53)
	if a.raw[0] == tagFloat32 {
		tolerance, exact = tolerance32, 1<<24
	}

	size := max(math.Abs(x), math.Abs(y))
	whole := size <= exact && x == math.Trunc(x) && y == math.Trunc(y)

	if !whole && !math.IsInf(size, 0) && math.Abs(x-y) <= max(tolerance*size, tolerance64) {
		return 0
	}

	return cmp.Compare(x, y)
}

func (p *part) float() float64 {
	if p.raw[0] == tagFloat32 {
		return float64(math.Float32frombits(binary.BigEndian.Uint32(p.raw[1:])))
	}

	return math.Float64frombits(binary.BigEndian.Uint64(p.raw[1:]))
}
