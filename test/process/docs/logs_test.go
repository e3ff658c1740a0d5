package docs_test

import (
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"strings"
	"testing"
)

var logCall = regexp.MustCompile(`^log$|\.(?:Debug|Info|Warn|Error|(Log|LogAttrs))(Context)?$`)

// logMessages returns the messages that a file passes to a logger, directly or
// through a variable. Each is also listed without the advice after its colon.
func logMessages(f *ast.File) map[string]bool {
	assigned := map[string][]string{}

	for _, a := range nodes[*ast.AssignStmt](f) {
		if id, ok := a.Lhs[0].(*ast.Ident); ok {
			assigned[id.Name] = append(assigned[id.Name], literals(a.Rhs[0])...)
		}
	}

	found := map[string]bool{}

	for _, call := range nodes[*ast.CallExpr](f) {
		arg := messageArgument(call)
		if arg == nil {
			continue
		}

		for _, message := range append(literals(arg), assigned[types.ExprString(arg)]...) {
			summary, _, _ := strings.Cut(message, ": ")
			found[message], found[summary] = true, true
		}
	}

	return found
}

// messageArgument returns nil unless call has the form of a slog call.
func messageArgument(call *ast.CallExpr) ast.Expr {
	at := 0

	switch m := logCall.FindStringSubmatch(types.ExprString(call.Fun)); {
	case m == nil:
		return nil
	case m[1] != "":
		at = 2
	case m[2] != "":
		at = 1
	}

	if at >= len(call.Args) {
		return nil
	}

	return call.Args[at]
}

func TestLogMessagesExist(t *testing.T) {
	logged := map[string]bool{}
	for _, code := range sources(t, "", "") {
		maps.Copy(logged, logMessages(parse(t, code)))
	}

	documented := firstCells(section(t, diagnostics, "## Log messages"))
	if len(documented) == 0 {
		t.Errorf("%s lists no log messages", diagnostics)
	}

	for message := range documented {
		if !logged[message] {
			t.Errorf("%s explains the message %q, which is never logged", diagnostics, message)
		}
	}
}

func TestOnlyLoggedTextsAreLogMessages(t *testing.T) {
	got := logMessages(parse(t, `package p
		// l.Info("comment")
		func f() {
			err, message := errors.New("error text"), ""
			message = "indirect"
			l.Log(ctx, level, message)
			l.WarnContext(ctx, "disk full: free space", "attribute", err.Error())
		}`))

	if want := map[string]bool{"indirect": true, "disk full": true, "disk full: free space": true}; !maps.Equal(got, want) {
		t.Errorf("logMessages() = %v, want %v", got, want)
	}
}
