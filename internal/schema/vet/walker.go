package vet

import (
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"

	"github.com/segue-cluster/segue/internal/wire"
)

// A walker checks types recursively. It applies the codec's rules statically, as package schema does by
// reflection.
type walker struct {
	pass *analysis.Pass
	seen map[visit]bool

	registered map[string]bool // types with a registered encoding, as from schema.CodecFor or schema.Variants
}

// A visit identifies one check of a named type. A struct of the analyzed package is checked once, because its
// problems are reported at its fields. Any other type is checked once for each position that uses it.
type visit struct {
	t    types.Type
	from token.Pos
}

// first reports whether a type was not visited before.
func (w *walker) first(t types.Type, at place) bool {
	named, ok := t.(*types.Named)
	if !ok {
		return true // only named types can be recursive
	}

	v := visit{t: t, from: at.pos}
	if _, ok := t.Underlying().(*types.Struct); ok && named.Obj().Pkg() == w.pass.Pkg {
		v.from = token.NoPos
	}

	seen := w.seen[v]
	w.seen[v] = true

	return !seen
}

// A place is the source position and field path under which a problem is reported.
type place struct {
	pos  token.Pos
	path string
}

func (w *walker) report(at place, what string) {
	w.pass.Reportf(at.pos, "%s: %s", at.path, what)
}

const (
	notState   = ". " + wire.Advice
	unexported = "an unexported field is not encoded: export it" + notState
)

// value checks that values of type t can be encoded.
func (w *walker) value(t types.Type, at place) {
	t = types.Unalias(t)
	if isTime(t) || !w.first(t, at) {
		return
	}

	if key, elem := container(t); elem != nil {
		w.key(key, at)
		w.value(elem, at)

		return
	}

	if complete, lone := w.custom(t); complete || lone != "" {
		if !complete {
			w.report(at, "it has method "+lone+" without its counterpart: add the missing method, or use schema.CodecFor")
		}

		return
	}

	switch u := t.Underlying().(type) {
	case *types.Basic:
		if u.Info()&types.IsComplex != 0 || u.Kind() == types.Uintptr || u.Kind() == types.UnsafePointer {
			w.report(at, "a "+u.Name()+" cannot be encoded"+notState)
		}
	case *types.Chan:
		w.report(at, "a channel cannot be encoded"+notState)
	case *types.Signature:
		w.report(at, "a function cannot be encoded"+notState)
	case *types.Interface:
		if _, ok := t.(*types.TypeParam); !ok && !u.Empty() {
			w.report(at, "an interface has no fixed shape: declare its concrete types with schema.Variants")
		}
	case *types.Slice:
		w.value(u.Elem(), at)
	case *types.Array:
		w.value(u.Elem(), at)
	case *types.Pointer:
		w.pointer(u, at)
	case *types.Map:
		w.key(u.Key(), at)
		w.value(u.Elem(), at)
	case *types.Struct:
		w.structure(t, u, at)
	}
}

func (w *walker) pointer(p *types.Pointer, at place) {
	custom, _ := w.custom(p.Elem())
	_, generic := p.Elem().(*types.TypeParam)
	nilable := false

	switch p.Elem().Underlying().(type) {
	case *types.Pointer, *types.Slice, *types.Map:
		nilable = !custom
	case *types.Interface:
		nilable = !generic
	}

	if nilable {
		w.report(at, "a nil pointer and a pointer to nil have the same encoding: remove the pointer")
	} else {
		w.value(p.Elem(), at)
	}
}

// key checks the key of a map.
func (w *walker) key(t types.Type, at place) {
	if w.validKey(t) {
		w.value(t, at)
	} else {
		w.report(at, "map keys cannot contain floats, times, pointers, interfaces or skipped fields: use a string or an integer")
	}
}

func (w *walker) validKey(t types.Type) bool {
	if complete, _ := w.custom(t); complete {
		return !isTime(t) && !types.IsInterface(t)
	}

	switch u := t.Underlying().(type) {
	case *types.Basic:
		return u.Info()&(types.IsString|types.IsInteger|types.IsBoolean) != 0
	case *types.Array:
		return w.validKey(u.Elem())
	case *types.Struct:
		for i := range u.NumFields() {
			if reflect.StructTag(u.Tag(i)).Get("msgpack") == "-" || !w.validKey(u.Field(i).Type()) {
				return false
			}
		}

		return true
	}

	_, generic := t.(*types.TypeParam)

	return generic
}

// structure checks the fields of a struct.
func (w *walker) structure(t types.Type, s *types.Struct, at place) {
	if named, ok := t.(*types.Named); ok {
		at.path = types.TypeString(named, types.RelativeTo(w.pass.Pkg))

		if named.Obj().Pkg() != w.pass.Pkg && s.NumFields() > 0 && hidden(s) {
			w.report(at, "it has only unexported fields"+notState)

			return
		}
	}

	w.fields(s, at, map[string]string{})
}

// hidden reports whether a struct has no exported fields.
func hidden(s *types.Struct) bool {
	return !slices.ContainsFunc(slices.Collect(s.Fields()), (*types.Var).Exported)
}

// fields checks the fields of a struct. Names maps the wire names seen so far to their field paths.
func (w *walker) fields(s *types.Struct, around place, names map[string]string) {
	for i := range s.NumFields() {
		f := s.Field(i)
		at := place{pos: around.pos, path: around.path + "." + f.Name()}

		if f.Pkg() == w.pass.Pkg {
			at.pos = f.Pos()
		}

		name, options, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get("msgpack"), ",")
		complete, lone := w.custom(f.Type())
		inner, embeds := f.Type().Underlying().(*types.Struct)
		embeds = embeds && f.Embedded() && !isTime(f.Type()) && !slices.Contains(strings.Split(options, ","), "noinline")

		switch {
		case name == "-" || isLock(f.Type()) || (f.Name() == "_" && name+options == ""):
		case f.Embedded() && isPointer(f.Type()):
			w.report(at, "an embedded pointer is ambiguous when it is nil: embed the struct itself, or give it a field name")
		case embeds && !complete && lone == "":
			w.fields(inner, at, names)
		case !f.Exported():
			w.report(at, unexported)
		default:
			w.field(f, name, options, at, names)
		}
	}
}

// field checks one encoded field.
func (w *walker) field(f *types.Var, name, options string, at place, names map[string]string) {
	for option := range strings.SplitSeq(options, ",") {
		if !slices.Contains([]string{"", "omitempty", "inline", "noinline"}, option) {
			w.report(at, "the tag option "+option+" is not supported in a state")
		}
	}

	if name == "" {
		name = f.Name()
	}

	if other, dup := names[name]; dup {
		w.report(at, "its wire name "+name+" collides with "+other+": rename one with a msgpack tag")
	}

	names[name] = at.path
	w.value(f.Type(), at)
}

// container returns the key and value types of a change-tracking container, or nil for other types.
func container(t types.Type) (key, elem types.Type) {
	named, ok := t.(*types.Named)
	if !ok || named.Obj().Pkg() == nil {
		return nil, nil
	}

	switch named.Obj().Pkg().Path() + "." + named.Obj().Name() {
	case "github.com/segue-cluster/segue/handoff/section.Map":
		return named.TypeArgs().At(0), named.TypeArgs().At(1)
	case "github.com/segue-cluster/segue/node.EventLog":
		return types.Typ[types.Uint64], named.TypeArgs().At(0)
	case "github.com/segue-cluster/segue/node.Members":
		return types.Typ[types.String], types.Typ[types.Uint8]
	}

	return nil, nil
}

func isPointer(t types.Type) bool {
	_, ok := t.Underlying().(*types.Pointer)

	return ok
}

func isTime(t types.Type) bool {
	named, ok := types.Unalias(t).(*types.Named)

	return ok && named.Obj().Pkg() != nil && named.Obj().Pkg().Path() == "time" && named.Obj().Name() == "Time"
}
