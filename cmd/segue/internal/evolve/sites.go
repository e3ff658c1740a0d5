package evolve

import (
	"context"
	"fmt"
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"

	"github.com/segue-cluster/segue/internal/schema/lock"
)

const (
	schemaPath = "github.com/segue-cluster/segue/handoff/schema"
	nodePath   = "github.com/segue-cluster/segue/node"
	mapPath    = "github.com/segue-cluster/segue/seguemap"
)

// A form describes a function that declares schemas. Its last parameter takes the steps or options.
type form struct {
	name, fixed int // index of the name argument; number of arguments before the variadic ones
	// The positions of the state, message and reply types among the function's type arguments. Functions that
	// declare a handler use all three; Define and MustDefine use only state.
	state, message, reply int
	handler, stream       bool
	suffix                string // appended to the name argument to form the schema's name
}

var forms = map[string]form{
	schemaPath + ".Define":     {fixed: 2},
	schemaPath + ".MustDefine": {fixed: 2},
	mapPath + ".Define":        {fixed: 2, suffix: ".value"},
	mapPath + ".MustDefine":    {fixed: 2, suffix: ".value"},
	nodePath + ".On":           {fixed: 2, handler: true, message: 1, reply: 2},
	nodePath + ".Query":        {fixed: 2, handler: true, message: 1, reply: 2},
	nodePath + ".Declare":      {name: 1, fixed: 2, handler: true, reply: 1, state: 2},
	nodePath + ".DeclareQuery": {name: 1, fixed: 2, handler: true, reply: 1, state: 2},

	nodePath + ".DeclareStream": {name: 1, fixed: 2, handler: true, stream: true, state: 1},
}

// A site is a call that declares schemas.
type site struct {
	form

	pkg      *packages.Package
	call     *ast.CallExpr
	typeArgs *types.TypeList
}

// loadSource type-checks the packages, and their dependencies in the main module.
func loadSource(ctx context.Context, patterns []string) (*source, error) {
	cfg := &packages.Config{
		Context: ctx, BuildFlags: []string{"-tags", lock.FreezeTag}, Tests: true,
		Mode: packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedModule,
	}

	roots, err := packages.Load(cfg, patterns...)
	if err != nil {
		return nil, fmt.Errorf("list packages: %w", err)
	}

	var own []string

	for p := range packages.Postorder(roots) {
		if p.ID == p.PkgPath && p.Module != nil && p.Module.Main && !strings.HasSuffix(p.ID, ".test") {
			own = append(own, p.PkgPath)
		}
	}

	cfg.Tests, cfg.Mode = false, packages.NeedName|packages.NeedSyntax|packages.NeedTypes|packages.NeedTypesInfo

	loaded, err := packages.Load(cfg, own...)
	if err != nil {
		return nil, fmt.Errorf("load packages: %w", err)
	}

	src := &source{packages: loaded, drafts: map[string]*draft{}}

	for _, p := range loaded {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("load %s: %w", p.PkgPath, p.Errors[0])
		}

		src.sites = append(src.sites, sitesIn(p)...)
		src.timers = append(src.timers, timerTypes(p)...)
	}

	return src, nil
}

func sitesIn(p *packages.Package) []*site {
	var sites []*site

	for _, f := range p.Syntax {
		for n := range ast.Preorder(f) {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				continue
			}

			if form, ok := forms[callee(p, call)]; ok && len(call.Args) >= form.fixed {
				sites = append(sites, &site{form: form, pkg: p, call: call, typeArgs: typeArguments(p, call.Fun)})
			}
		}
	}

	return sites
}

// callee returns the full name of the function that is called, or "".
func callee(p *packages.Package, call *ast.CallExpr) string {
	if fn := typeutil.StaticCallee(p.TypesInfo, call); fn != nil {
		return fn.Origin().FullName()
	}

	return ""
}

// typeArguments returns the type arguments of the first instantiated identifier in fun, which names the generic
// function.
func typeArguments(p *packages.Package, fun ast.Expr) *types.TypeList {
	for n := range ast.Preorder(fun) {
		if id, ok := n.(*ast.Ident); ok && p.TypesInfo.Instances[id].TypeArgs != nil {
			return p.TypesInfo.Instances[id].TypeArgs
		}
	}

	return nil
}

// declares reports whether the site declares the schema of c. For a handler, it also returns the option of package
// node that takes the schema's steps. If the call's name argument is not a constant, only the types are compared.
func (s *site) declares(c *change) (option string, ok bool) {
	if !s.handler {
		name, isOwn := strings.CutSuffix(c.Name, s.suffix)

		return "", isOwn && s.hasType(s.state, c.Type.Name) && (s.isNamed(name) || (s.isUnnamed() && !strings.Contains(name, ".")))
	}

	parts := strings.Split(c.Name, ".")
	if len(parts) < 2 || !s.hasType(s.state, schemaNamed(c.report, parts[0]).Type.Name) || (!s.isNamed(parts[1]) && !s.isUnnamed()) {
		return "", false
	}

	if len(parts) == 2 {
		return "MessageSteps", s.hasType(s.message, c.Type.Name)
	}

	return "ReplySteps", s.hasType(s.reply, c.Type.Name)
}

func (s *site) hasType(index int, name string) bool {
	switch t := types.Unalias(s.typeArgs.At(index)).(type) {
	case *types.Named:
		return t.Obj().Name() == bareName(name)
	case *types.Basic:
		return t.Name() == name
	case *types.TypeParam:
		return false
	}

	return name == ""
}

// nameValue returns the name under which the site's schemas are frozen, or nil if that is not a constant.
func (s *site) nameValue() constant.Value {
	name := s.call.Args[s.name]
	if renamed := s.option("RenamedFrom"); renamed != nil && len(renamed.Args) > 0 {
		name = renamed.Args[0]
	}

	return s.pkg.TypesInfo.Types[name].Value
}

func (s *site) isUnnamed() bool { return s.nameValue() == nil }

func (s *site) isNamed(name string) bool {
	return !s.isUnnamed() && constant.StringVal(s.nameValue()) == name
}

// variadic returns the steps or options of the call, including those of a slice literal that it spreads.
func (s *site) variadic() []ast.Expr {
	if list := s.spreadLiteral(s.call); list != nil {
		return list.Elts
	}

	return s.call.Args[s.fixed:]
}

// option returns the last call of an option of package node among the arguments, or nil.
func (s *site) option(name string) *ast.CallExpr {
	for _, arg := range slices.Backward(s.variadic()) {
		if call, ok := s.resolve(arg).(*ast.CallExpr); ok && callee(s.pkg, call) == nodePath+"."+name {
			return call
		}
	}

	return nil
}

// spreadLiteral returns the slice literal that a call passes with "...", or nil.
func (s *site) spreadLiteral(call *ast.CallExpr) *ast.CompositeLit {
	if !call.Ellipsis.IsValid() {
		return nil
	}

	list, _ := s.resolve(call.Args[len(call.Args)-1]).(*ast.CompositeLit)

	return list
}

// resolve returns the initial value of a variable or constant of the package, and otherwise e.
func (s *site) resolve(e ast.Expr) ast.Expr {
	id, ok := ast.Unparen(e).(*ast.Ident)
	if !ok || s.pkg.TypesInfo.Uses[id] == nil {
		return e
	}

	declared := s.pkg.TypesInfo.Uses[id].Pos()

	file := fileAt(s.pkg, declared)
	if file == nil {
		return e
	}

	for n := range ast.Preorder(file) {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != len(spec.Names) {
			continue
		}

		if i := slices.IndexFunc(spec.Names, func(name *ast.Ident) bool { return name.Pos() == declared }); i >= 0 {
			return spec.Values[i]
		}
	}

	return e
}
