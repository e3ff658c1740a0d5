package docs_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestMain makes all paths relative to the root of the module.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}

	m.Run()
}

// announceRoot tells the test cache the working directory. The cache misses the os.Chdir in TestMain, and would otherwise watch
// the wrong files and report a stale pass.
func announceRoot(t *testing.T) {
	t.Helper()

	if err := os.Chdir("."); err != nil { //nolint:usetesting // t.Chdir rules out parallel tests, and the directory stays the same
		t.Fatal(err)
	}
}

// files returns the files of the tree with a suffix, by slash-separated path
// from the root of the module.
func files(t *testing.T, suffix string) map[string]string {
	t.Helper()
	announceRoot(t)

	found := map[string]string{}

	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || name == "dist"):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, suffix):
			return nil
		}

		b, err := os.ReadFile(name)
		found[filepath.ToSlash(name)] = string(b)

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	return found
}

func read(t *testing.T, name string) string {
	t.Helper()
	announceRoot(t)

	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}

	return string(b)
}

// section returns what stands below a heading, up to the next of its level.
func section(t *testing.T, name, heading string) string {
	t.Helper()

	_, text, found := strings.Cut("\n"+read(t, name), "\n"+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", name, heading)
	}

	level, _, _ := strings.Cut(heading, " ")
	text, _, _ = strings.Cut(text, "\n"+level+" ")

	return text
}

// firstCells returns what stands in backquotes in the first cells of the tables
// of a text.
func firstCells(text string) map[string]bool {
	cells := map[string]bool{}

	for _, row := range regexp.MustCompile("(?m)^\\| ([^|]*`[^|]*) \\|").FindAllStringSubmatch(text, -1) {
		for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(row[1], -1) {
			cells[m[1]] = true
		}
	}

	return cells
}

// same compares what documents list with what there is.
func same(t *testing.T, what string, documented, there map[string]bool) {
	t.Helper()

	for _, name := range slices.Sorted(maps.Keys(there)) {
		if !documented[name] {
			t.Errorf("%s: %q is not documented", what, name)
		}
	}

	for _, name := range slices.Sorted(maps.Keys(documented)) {
		if !there[name] {
			t.Errorf("%s: %q is documented but does not exist", what, name)
		}
	}
}

// matches returns the first groups of all matches in several texts.
func matches(pattern string, texts ...string) map[string]bool {
	found := map[string]bool{}

	re := regexp.MustCompile(pattern)

	for _, text := range texts {
		for _, m := range re.FindAllStringSubmatch(text, -1) {
			found[m[1]] = true
		}
	}

	return found
}

// sources returns the non-test Go files under a path prefix that contain marker.
func sources(t *testing.T, prefix, marker string) []string {
	t.Helper()

	var found []string

	all := files(t, ".go")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if strings.HasPrefix(name, prefix) && !strings.HasSuffix(name, "_test.go") && strings.Contains(all[name], marker) {
			found = append(found, all[name])
		}
	}

	if len(found) == 0 {
		t.Fatalf("no Go file under %q contains %q", prefix, marker)
	}

	return found
}

func parse(t *testing.T, code string) *ast.File {
	t.Helper()

	f, err := parser.ParseFile(token.NewFileSet(), "", code, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	return f
}

// nodes returns the syntax nodes of type T under root, in source order.
func nodes[T ast.Node](root ast.Node) []T {
	var found []T

	for n := range ast.Preorder(root) {
		if match, ok := n.(T); ok {
			found = append(found, match)
		}
	}

	return found
}

// literals returns the string literals under root, in source order.
func literals(root ast.Node) []string {
	var found []string

	for _, lit := range nodes[*ast.BasicLit](root) {
		if s, err := strconv.Unquote(lit.Value); err == nil {
			found = append(found, s)
		}
	}

	return found
}
