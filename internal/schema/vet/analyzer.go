package vet

import (
	"go/ast"
	"go/types"

	"golang.org/x/tools/go/analysis"
)

// module is the import path prefix of the functions that the analyzer recognizes.
const module = "github.com/segue-cluster/segue/"

// Analyzer reports types that cannot be encoded or would lose data.
var Analyzer = &analysis.Analyzer{
	Name: "seguestate",
	Doc:  "report fields of states, messages and replies that cannot be encoded for a handoff",
	URL:  "https://pkg.go.dev/" + module + "cmd/segue-vet",
	Run:  run,

	FactTypes: []analysis.Fact{new(registered)},
}

// encodesTypeArgs reports whether Segue encodes values of the type arguments of f.
func encodesTypeArgs(f *types.Func) bool {
	if f.Pkg() == nil {
		return false
	}

	switch f.Pkg().Path() + "." + f.Name() {
	case module + "handoff/schema.Define", module + "handoff/schema.MustDefine", module + "handoff/schema.Was",
		module + "handoff/schema.Typed", module + "handoff/schema.OneWay", module + "handoff/schema.ShapeFor",
		module + "node.On", module + "node.Query", module + "node.Declare", module + "node.DeclareQuery", module + "node.DeclareStream":
		return true
	}

	return false
}

func run(pass *analysis.Pass) (any, error) {
	w := walker{pass: pass, seen: map[visit]bool{}, registered: map[string]bool{}}
	w.registrations()

	for _, file := range pass.Files {
		ast.Inspect(file, func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			if !ok {
				return true
			}

			instance, ok := pass.TypesInfo.Instances[id]
			if f, isFunc := pass.TypesInfo.Uses[id].(*types.Func); ok && isFunc && encodesTypeArgs(f) {
				for t := range instance.TypeArgs.Types() {
					w.value(t, place{pos: id.Pos(), path: types.TypeString(t, types.RelativeTo(pass.Pkg))})
				}
			}

			return true
		})
	}

	return nil, nil //nolint:nilnil // the analyzer has no result
}
