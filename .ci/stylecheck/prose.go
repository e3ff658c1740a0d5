package main

import (
	"go/ast"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// proseDirective, followed by a reason, allows matching on the next line.
const proseDirective = "//stylecheck:prose "

const proseAdvice = "decide by a type, code or field instead of this text, or use internal/text/wiretext; " +
	"if the text is a third party's, say so above this line with " + proseDirective + "REASON"

var (
	// The functions of strings, regexp and fmt that search a text.
	matcher = regexp.MustCompile(`^(Contains|(Has|Cut)(Prefix|Suffix)|Cut|(Last)?Index|EqualFold|MatchString|Find(All)?String\w*|Sscanf)$`)
	// The fields that hold text for people.
	proseFields = []string{"Detail", "Message", "Why"}
)

// mayMatchProse exempts tests, package wiretext, the decoder of a rollout's facts, and lines below the directive.
func mayMatchProse(file, lineAbove string) bool {
	return strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "test/") || strings.HasPrefix(file, "internal/text/wiretext/") ||
		file == "internal/cluster/ownership/facts.go" || strings.HasPrefix(strings.TrimSpace(lineAbove), proseDirective)
}

// matchesProse reports whether a syntax node searches prose, or compares it with a sentence. It does not follow variables.
func matchesProse(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.SelectorExpr)

		return ok && matcher.MatchString(f.Sel.Name) && slices.ContainsFunc(n.Args, isProse)
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && ((isProse(n.X) && isSentence(n.Y)) || (isProse(n.Y) && isSentence(n.X)))
	case *ast.SwitchStmt:
		return isProse(n.Tag)
	}

	return false
}

func isProse(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return slices.Contains(proseFields, e.Sel.Name)
	case *ast.CallExpr:
		f, ok := e.Fun.(*ast.SelectorExpr)

		return (ok && f.Sel.Name == "Error" && len(e.Args) == 0) || (ok && isStrings(f.X) && slices.ContainsFunc(e.Args, isProse))
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (isProse(e.X) || isProse(e.Y))
	}

	return false
}

func isStrings(e ast.Expr) bool {
	name, ok := e.(*ast.Ident)

	return ok && name.Name == "strings"
}

// isSentence reports whether e spells or builds a particular text.
func isSentence(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.STRING && e.Value != `""`
	case *ast.CallExpr, *ast.BinaryExpr:
		return !isProse(e)
	}

	return false
}
