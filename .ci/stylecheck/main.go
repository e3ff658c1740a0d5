// Stylecheck holds Go source to one statement a line and to 140 columns, and rejects decisions that depend on the
// wording of a message. Its arguments are the files to check.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"slices"
	"strings"
	"unicode/utf8"
)

// These constants limit the width of lines. Tests are exempt, because their tables keep one case a line.
const (
	maxColumns = 140
	tabColumns = 4
)

func main() {
	status := 0

	for _, name := range os.Args[1:] {
		source, err := os.ReadFile(name)

		var findings []string
		if err == nil {
			findings, err = checkFile(name, string(source))
		}

		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}

		for _, finding := range findings {
			fmt.Println(finding)

			status = 1
		}
	}

	os.Exit(status)
}

// checkFile returns the advice for a file, whose name is relative to the root of the repository.
func checkFile(name, source string) (findings []string, err error) {
	files := token.NewFileSet()

	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	lines := strings.Split(source, "\n")
	for i, line := range lines {
		columns := utf8.RuneCountInString(line) + (tabColumns-1)*strings.Count(line, "\t")
		if columns > maxColumns && !strings.HasSuffix(name, "_test.go") && !ast.IsGenerated(file) {
			findings = append(findings, fmt.Sprintf("%s:%d: wrap this line of %d columns at %d", name, i+1, columns, maxColumns))
		}
	}

	for n := range ast.Preorder(file) {
		at, advice := files.Position(n.Pos()), check(n)
		if matchesProse(n) && !mayMatchProse(name, lines[max(at.Line-2, 0)]) {
			advice = proseAdvice
		}

		if advice != "" {
			findings = append(findings, fmt.Sprintf("%s: %s", at, advice))
		}
	}

	return findings, nil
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
