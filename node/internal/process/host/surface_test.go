package host_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"
)

// The host only runs turns. A new import, type or function is the sign of a feature that needs its own package.
func TestHostKeepsItsSurface(t *testing.T) {
	t.Parallel()

	const list = "testdata/surface.txt"

	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}

	allowed, found := strings.Fields(string(text)), surface(t)

	for _, name := range found {
		if !slices.Contains(allowed, name) {
			t.Errorf("%s is new: give a feature its own package, or add the name to %s", name, list)
		}
	}

	for _, name := range allowed {
		if !slices.Contains(found, name) {
			t.Errorf("%s is gone: remove it from %s", name, list)
		}
	}
}

// surface returns the imports outside the standard library, and the exported types, functions and methods.
func surface(t *testing.T) []string {
	t.Helper()

	pkg, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}

	names := slices.DeleteFunc(pkg.Imports, func(path string) bool { return !strings.Contains(path, ".") })

	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		ast.FileExports(file)

		for n := range ast.Preorder(file) {
			if declared := nameOf(n); token.IsExported(declared) {
				names = append(names, declared)
			}
		}
	}

	return names
}

func nameOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.TypeSpec:
		return n.Name.Name
	case *ast.FuncDecl:
		if n.Recv == nil {
			return n.Name.Name
		}

		return strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") + "." + n.Name.Name
	}

	return ""
}
