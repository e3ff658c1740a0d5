package vet

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/types/typeutil"
)

// registered is an analysis fact. It lists the types for which a package, or one that it imports, registers an
// encoding, such as with schema.CodecFor or schema.Variants.
type registered struct{ Types []string }

// AFact implements [analysis.Fact].
func (*registered) AFact() {}

func (*registered) String() string { return "registers types" }

// registrations collects the registered types, and checks the types that are encoded in their place.
func (w *walker) registrations() {
	for _, fact := range w.pass.AllPackageFacts() {
		if r, ok := fact.Fact.(*registered); ok {
			for _, name := range r.Types {
				w.registered[name] = true
			}
		}
	}

	var calls []*ast.CallExpr

	for _, file := range w.pass.Files {
		for n := range ast.Preorder(file) {
			if call, ok := n.(*ast.CallExpr); ok {
				calls = append(calls, call)
			}
		}
	}

	parts := make([][]types.Type, len(calls))
	for i, call := range calls {
		parts[i] = w.register(call)
	}

	for i, call := range calls {
		for _, t := range parts[i] {
			w.value(t, place{pos: call.Pos(), path: types.TypeString(t, types.RelativeTo(w.pass.Pkg))})
		}
	}

	if len(w.registered) > 0 {
		w.pass.ExportPackageFact(&registered{slices.Sorted(maps.Keys(w.registered))})
	}
}

// register notes the type that a call registers, and returns the types that are encoded in its place.
func (w *walker) register(call *ast.CallExpr) (parts []types.Type) {
	info := w.pass.TypesInfo

	f := typeutil.StaticCallee(info, call)
	signature, ok := info.TypeOf(call.Fun).(*types.Signature)

	if f == nil || !ok {
		return nil
	}

	var t types.Type

	switch f.FullName() {
	case module + "handoff/schema.Variants":
		if m, ok := signature.Params().At(0).Type().(*types.Map); ok {
			t, parts = m.Elem(), literalValues(w.pass, call.Args[0])
		}
	case module + "handoff/schema.CodecFor":
		if encode, ok := signature.Params().At(0).Type().(*types.Signature); ok {
			t, parts = encode.Params().At(0).Type(), []types.Type{encode.Results().At(0).Type()}
		}
	case "github.com/vmihailenco/msgpack/v5.RegisterExtEncoder":
		if len(call.Args) > 1 && w.pass.Pkg != f.Pkg() {
			t = info.TypeOf(call.Args[1])
		}
	}

	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem()
	}

	if t != nil {
		w.registered[types.Unalias(t).String()] = true
	}

	return parts
}

// literalValues returns the types of the values in a map literal.
func literalValues(pass *analysis.Pass, e ast.Expr) (list []types.Type) {
	if literal, ok := e.(*ast.CompositeLit); ok {
		for _, element := range literal.Elts {
			if pair, ok := element.(*ast.KeyValueExpr); ok {
				list = append(list, pass.TypesInfo.TypeOf(pair.Value))
			}
		}
	}

	return list
}

// custom reports whether t has an encoding of its own. If not, lone is a marshaling method that
// lacks its counterpart. As in the encoder, a method does not count if an embedded field has one of that name.
func (w *walker) custom(t types.Type) (complete bool, lone string) {
	if w.registered[types.Unalias(t).String()] {
		return true, ""
	}

	pairs := [][2][]string{
		{{"ProtoReflect"}, {"ProtoReflect"}},
		{{"EncodeMsgpack", "MarshalMsgpack"}, {"DecodeMsgpack", "UnmarshalMsgpack"}},
	}

	s, isStruct := t.Underlying().(*types.Struct)
	if isStruct {
		pairs = append(pairs, [2][]string{{"MarshalBinary"}, {"UnmarshalBinary"}}, [2][]string{{"MarshalText"}, {"UnmarshalText"}})
	}

	declares := func(name string) bool {
		if types.IsInterface(t) || isPointer(t) || !hasMethod(t, name) || (isStruct && embedsMethod(s, name)) {
			return false
		}

		lone = name

		return true
	}

	for _, pair := range pairs {
		if writes, reads := slices.ContainsFunc(pair[0], declares), slices.ContainsFunc(pair[1], declares); writes && reads {
			return true, ""
		}
	}

	return false, lone
}

func hasMethod(t types.Type, name string) bool {
	found, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	_, ok := found.(*types.Func)

	return ok
}

func embedsMethod(s *types.Struct, name string) bool {
	return slices.ContainsFunc(slices.Collect(s.Fields()), func(f *types.Var) bool { return f.Embedded() && hasMethod(f.Type(), name) })
}

func isLock(t types.Type) bool {
	name := types.Unalias(t).String()

	return name == "sync.Mutex" || name == "sync.RWMutex"
}
