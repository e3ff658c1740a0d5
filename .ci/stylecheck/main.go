// Stylecheck holds Go source to one statement a line. Its arguments are the files to check.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
)

func main() {
	files, status := token.NewFileSet(), 0

	for _, name := range os.Args[1:] {
		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}

		for n := range ast.Preorder(file) {
			if advice := check(n); advice != "" {
				fmt.Printf("%s: %s\n", files.Position(n.Pos()), advice)

				status = 1
			}
		}
	}

	os.Exit(status)
}

// check returns advice on what to change in a syntax node, or "".
func check(n ast.Node) string {
	switch n := n.(type) {
	case *ast.IfStmt:
		return checkHeader(n.Init)
	case *ast.SwitchStmt:
		return checkHeader(n.Init)
	case *ast.AssignStmt:
		if len(n.Rhs) > 2 && !slices.Equal(sortedText(n.Lhs), sortedText(n.Rhs)) { // a swap of variables cannot be split
			return "split this assignment of three or more values"
		}
	case *ast.BinaryExpr:
		if n.Op == token.LOR && (isConjunction(n.X) || isConjunction(n.Y)) {
			return "add parentheses where && meets ||"
		}
	}

	return ""
}

// checkHeader allows only a declaration before the condition of an if or switch.
func checkHeader(header ast.Stmt) string {
	if s, ok := header.(*ast.AssignStmt); header == nil || (ok && s.Tok == token.DEFINE) {
		return ""
	}

	return "move the side effect in this header to its own line"
}

func isConjunction(e ast.Expr) bool {
	b, ok := e.(*ast.BinaryExpr)

	return ok && b.Op == token.LAND
}

func sortedText(list []ast.Expr) []string {
	texts := make([]string, len(list))
	for i, e := range list {
		texts[i] = types.ExprString(e)
	}

	slices.Sort(texts)

	return texts
}
