package notes_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
)

const root = "../../.."

// evictionOf observes which flood of other notes displaces the note of a command.
func evictionOf(c ownership.RolloutAdvance) notes.Eviction {
	survives := func(others int, other ownership.Note) bool {
		table := notestest.NewTable()
		table.Apply(table.Index+1, c)
		table.Notes = append(table.Notes, slices.Repeat([]ownership.Note{other}, others)...)

		other.Key += "last"
		table.Apply(table.Index+1, other.Command())

		return table.Note(c.Revision, c.Request).Version > 0
	}

	switch {
	case !survives(0, ownership.Note{}):
		return notes.NotStored
	case !survives(ownership.MaxNotes, ownership.Note{Revision: 1, Key: "other", Version: 1}):
		return notes.WithRollouts
	case !survives(2*ownership.MaxMembers, ownership.Note{Key: "other/", Version: 1}):
		return notes.WithIncarnations
	}

	return notes.Never
}

func TestEveryRowIsPinnedAndDocumented(t *testing.T) {
	t.Parallel()

	doc, err := os.ReadFile(root + "/docs/internals/ownership.md")
	if err != nil {
		t.Fatal(err)
	}

	all, seen := samples(), map[string]bool{}

	for _, spec := range notes.Specs() {
		i := slices.IndexFunc(all, func(s sample) bool { return s.spec == spec.Key })
		if i < 0 || seen[spec.Key] {
			t.Fatalf("%s has no golden sample, or is declared twice", spec.Key)
		}

		seen[spec.Key] = true

		if got := evictionOf(command(t, all[i].entry(t))); got != spec.Eviction {
			t.Errorf("%s is declared with eviction %q, but the table applies %q", spec.Key, spec.Eviction, got)
		}

		row := fmt.Sprintf("| `%s` | `%s` | %s | %s |", spec.Key, spec.Owner, spec.Versioning, spec.Eviction)
		if !strings.Contains(string(doc), row) {
			t.Errorf("ownership.md lacks the row %s", row)
		}
	}
}

func TestNoFurtherFactIsCarriedByTheVersion(t *testing.T) {
	t.Parallel()

	var got []string

	for _, spec := range notes.Specs() {
		if !slices.Contains([]notes.Versioning{notes.EveryWrite, notes.EveryChange, notes.Once, notes.Unversioned}, spec.Versioning) {
			got = append(got, spec.Key)
		}
	}

	if want := []string{"store/position/{inc}", "store/rewind/{inc}", "store/replaceable/{inc}"}; !slices.Equal(got, want) {
		t.Errorf("the version carries data in %v, want only %v; put new data in the value", got, want)
	}
}

var rawCall = regexp.MustCompile(`^(Note/2|Command/0)$`)

// rawUses returns the expressions in a source file that bypass the table.
func rawUses(t *testing.T, source []byte) (found []string) {
	t.Helper()

	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	for n := range ast.Preorder(file) {
		if e, ok := n.(ast.Expr); ok && isRaw(e) {
			found = append(found, types.ExprString(e))
		}
	}

	return found
}

func isRaw(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		return slices.Contains([]string{"ownership.Note", "ownership.ClusterNotes"}, types.ExprString(e))
	case *ast.CallExpr:
		method, ok := e.Fun.(*ast.SelectorExpr)

		return ok && rawCall.MatchString(fmt.Sprint(method.Sel.Name, "/", len(e.Args)))
	case *ast.CompositeLit: // an advance to phase 0 is a note
		return e.Type != nil && types.ExprString(e.Type) == "ownership.RolloutAdvance" && len(e.Elts) > 0 && !slices.ContainsFunc(e.Elts, setsPhase)
	}

	return false
}

func setsPhase(e ast.Expr) bool {
	field, ok := e.(*ast.KeyValueExpr)

	return ok && types.ExprString(field.Key) == "Phase"
}

func TestOnlyTheTableHandlesRawNotes(t *testing.T) {
	t.Parallel()

	const planted = `package p
		var _ = []any{ownership.Note{}, t.Note(0, "k"), t.Notes[0].Command(), ownership.RolloutAdvance{Request: "k"}}
		var _ = []any{ownership.RolloutAdvance{}, ownership.RolloutAdvance{Phase: 1}, sockets.Note()}`

	if got := rawUses(t, []byte(planted)); len(got) != 4 {
		t.Fatalf("found %q, want the four expressions of the first line", got)
	}

	tree, checked := os.DirFS(root), 0
	allowed := []string{"internal/shard/notes", "internal/cluster/ownership", "cluster/internal/fsm"}

	err := fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (slices.Contains(allowed, name) || slices.Contains([]string{".git", "dist", "testdata"}, d.Name())):
			return fs.SkipDir
		case path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		source, err := fs.ReadFile(tree, name)
		if err != nil || !strings.Contains(string(source), `/cluster/ownership"`) {
			return err
		}

		checked++

		for _, use := range rawUses(t, source) {
			t.Errorf("%s uses %s; declare the note in internal/shard/notes instead", name, use)
		}

		return nil
	})
	if err != nil || checked == 0 {
		t.Errorf("checked %d files: %v", checked, err)
	}
}
