package node

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/cluster/identity"
	"github.com/segue-cluster/segue/handoff/schema"
)

// A method value of a component that does not exist yet compiles, and fails only when it is called.
func TestComponentsAreBuiltOnceAndInOrder(t *testing.T) {
	t.Parallel()

	a := assembly{t: t, methods: nodeMethods(t), built: map[string]bool{"n.storage.writer": false}}
	for f := range reflect.TypeFor[components]().Fields() {
		if f.Type.Kind() == reflect.Pointer {
			a.built["n."+f.Name] = f.Name == "time" || f.Name == "registry" || f.Name == "memory" || f.Name == "cluster" // these precede assemble
		}
	}

	a.follow("assemble", a.methods["assemble"])

	for name, built := range a.built {
		if !built {
			t.Errorf("assemble does not build %s", name)
		}
	}
}

// An assembly follows the source of [Node.assemble] in the order of execution.
type assembly struct {
	t       *testing.T
	methods map[string]*ast.BlockStmt
	built   map[string]bool // by the expression that names a component
}

func (a *assembly) follow(method string, root ast.Node) {
	ast.Inspect(root, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			for _, value := range n.Rhs {
				a.follow(method, value)
			}

			for _, target := range n.Lhs {
				a.assign(method, types.ExprString(target))
			}

			return false
		case *ast.CallExpr:
			if callee, ok := strings.CutPrefix(types.ExprString(n.Fun), "n."); ok && a.methods[callee] != nil {
				a.follow(callee, a.methods[callee])
			}
		case *ast.SelectorExpr:
			if built, known := a.built[types.ExprString(n)]; known && !built {
				a.t.Errorf("%s uses %s before it is built; reorder them, or close the cycle in connect", method, types.ExprString(n))
			}
		}

		return true
	})
}

func (a *assembly) assign(method, target string) {
	for name, built := range a.built {
		switch {
		case target == name && built:
			a.t.Errorf("%s builds %s a second time", method, name)
		case target == name:
			a.built[name] = true
		case strings.HasPrefix(target, name+".") && method != "connect":
			a.t.Errorf("%s sets %s; pass it at construction, or close the cycle in connect", method, target)
		}
	}
}

func nodeMethods(t *testing.T) map[string]*ast.BlockStmt {
	t.Helper()

	pkg, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}

	methods := map[string]*ast.BlockStmt{}

	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && types.ExprString(f.Recv.List[0].Type) == "*Node" {
				methods[f.Name.Name] = f.Body
			}
		}
	}

	return methods
}

func TestNodeWithAllFeaturesHasEveryDependency(t *testing.T) {
	t.Parallel()

	type state struct{ N int }

	n, err := New(Config{
		App: "shop", Release: "1.0.0", Cookie: identity.GenerateCookie(), Bind: "127.0.0.1:0", DataDir: t.TempDir(),
		Durability: DurabilitySync, PassivateAfter: DefaultAsyncBound, AutoRollout: true,
		Kinds: []Kind{NewKind(schema.MustDefine[state]("cart", 1))},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()

	unset := map[string]bool{
		"watches.Changes": true, // set when the node starts
		"guard.Check":     true, // only without automatic rollouts
		"policy.Passive":  true, // only with a shared store
	}

	for _, group := range []any{&n.components, &n.storage} {
		for component, v := range reflect.ValueOf(group).Elem().Fields() {
			if v.Kind() != reflect.Pointer || !strings.Contains(v.Type().Elem().PkgPath(), "/node/internal/") {
				continue
			}

			for _, f := range reflect.VisibleFields(v.Type().Elem()) {
				name, k := component.Name+"."+f.Name, f.Type.Kind()
				isReference := k == reflect.Pointer || k == reflect.Func || k == reflect.Interface || k == reflect.Map || k == reflect.Chan

				if f.IsExported() && isReference && !unset[name] && v.Elem().FieldByIndex(f.Index).IsNil() {
					t.Errorf("%s is not set", name)
				}
			}
		}
	}
}
