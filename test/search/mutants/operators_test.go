//go:build simulation

package mutants_test

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"strconv"
)

// An edit replaces a range of source text.
type edit struct {
	from, to token.Pos
	text     string
}

// replacements has, for each operator, its negation or inverse, and its other boundary.
var replacements = map[token.Token][]string{ //nolint:exhaustive // only operators
	token.EQL: {"!="}, token.NEQ: {"=="},
	token.LSS: {">=", "<="}, token.LEQ: {">", "<"}, token.GTR: {"<=", ">="}, token.GEQ: {"<", ">"},
	token.LAND: {"||"}, token.LOR: {"&&"},
	token.ADD: {"-"}, token.SUB: {"+"}, token.MUL: {"/"}, token.QUO: {"*"}, token.REM: {"*"},
	token.ADD_ASSIGN: {"-=", "="}, token.SUB_ASSIGN: {"+=", "="}, token.INC: {"--"}, token.DEC: {"++"},
	token.NOT: {""},
}

// edits returns every mutation of a piece of code. Some do not compile.
func (p *source) edits(code ast.Node) (list []edit) {
	operator := func(at token.Pos, op token.Token) {
		for _, text := range replacements[op] {
			list = append(list, edit{at, at + token.Pos(len(op.String())), text})
		}
	}
	remove := func(statements []ast.Stmt) {
		for _, s := range statements {
			list = append(list, edit{s.Pos(), s.End(), "if false {" + p.text(s) + "}"}) // its variables stay in use
		}
	}

	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			operator(n.OpPos, n.Op)
		case *ast.UnaryExpr:
			operator(n.OpPos, n.Op)
		case *ast.AssignStmt:
			operator(n.TokPos, n.Tok)
		case *ast.IncDecStmt:
			operator(n.TokPos, n.Tok)
		case *ast.BlockStmt:
			remove(n.List)
		case *ast.CaseClause:
			remove(n.Body)
		case *ast.BasicLit, *ast.Ident, *ast.SelectorExpr:
			value := p.info.Types[n.(ast.Expr)].Value
			for _, text := range otherConstants(p.text(n), value) {
				list = append(list, edit{n.Pos(), n.End(), text})
			}

			return value == nil
		case *ast.CallExpr: // the wording of errors is not compared
			name := types.ExprString(n.Fun)

			return name != "fmt.Errorf" && name != "errors.New"
		}

		return true
	})

	return list
}

// otherConstants returns the neighbors of a constant, and nothing for nil.
func otherConstants(text string, value constant.Value) []string {
	switch {
	case value == nil:
		return nil
	case value.Kind() == constant.Bool:
		return []string{"!" + text}
	case value.Kind() == constant.String:
		return []string{strconv.Quote("1" + constant.StringVal(value))}
	}

	return []string{"(" + text + "+1)", "(" + text + "-1)"}
}
