//go:build e2e

package api_test

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// The examples of the previous release, with the code that its CLI generated for them, and the programs in its manual
// compile unchanged. The fragments and the prose of that manual name only what is still supported, or what the changelog
// tells users to remove.
func TestPreviousReleaseCompiles(t *testing.T) {
	t.Parallel()

	commits := strings.Fields(read(t, root+"/.ci/released"))
	old, archive := t.TempDir(), filepath.Join(t.TempDir(), "released.tar")

	run(t, root, "git", "archive", "-o", archive, commits[len(commits)-1], "examples", "docs", "README.md", "go.mod", "go.sum")
	run(t, old, "tar", "-xf", archive)

	supported, examples := read(t, filepath.Join(root, list)), filepath.Join(old, "examples")
	sources, programs := files(t, examples, ".go"), 0
	changes := strings.Split(read(t, root+"/CHANGELOG.md"), "\n## ")[1] // of the newest release

	for name, page := range files(t, old, ".md") {
		if strings.Contains(name, "/docs/internals/") {
			continue
		}

		for _, missing := range unsupportedNames(page, supported) {
			if !strings.Contains(changes, "**Remove `"+missing+"(") {
				t.Errorf("%s of the previous release shows %s, which is not supported", strings.TrimPrefix(name, old+"/"), missing)
			}
		}

		for i, program := range programsOf(page) {
			programs++

			for file, code := range program {
				write(t, filepath.Join(examples, "manual", fmt.Sprint(filepath.Base(name), i), file), code)
			}
		}
	}

	if programs < 3 {
		t.Errorf("the manual has %d programs, want at least two releases in the tutorial and the guide's service", programs)
	}

	dropInternalTests(t, sources, supported)
	makeModule(t, old)
	loadPatterns(t, &packages.Config{Dir: examples, Tests: true, BuildFlags: []string{"-mod=mod"}}, "./...")
}

// unsupportedNames returns the qualified names in a page, such as node.Main, that the list of supported names lacks.
func unsupportedNames(page, supported string) (missing []string) {
	for _, m := range regexp.MustCompile(`(?:^|[^\w.$/-])(([a-z]+)\.[A-Z]\w*)`).FindAllStringSubmatch(page, -1) {
		ours := strings.Contains(supported, "\n"+m[2]+".")
		if ours && (!strings.Contains(supported, "\n"+m[1]+" ") || strings.Contains(supported, "\n"+m[1]+" unsupported\n")) {
			missing = append(missing, m[1])
		}
	}

	return missing
}

// programsOf returns the programs that a reader of a page has saved, by file name. A file that replaces an earlier one begins
// the next program. The manual's other whole programs are copies of examples.
func programsOf(page string) (programs []map[string]string) {
	for _, m := range regexp.MustCompile("(?s)`(\\w+\\.go)`:\n\n```go\n(package .*?)```").FindAllStringSubmatch(page, -1) {
		if len(programs) == 0 {
			programs = append(programs, map[string]string{})
		} else if last := programs[len(programs)-1]; last[m[1]] != "" {
			programs = append(programs, maps.Clone(last))
		}

		programs[len(programs)-1][m[1]] = m[2]
	}

	return programs
}

// dropInternalTests removes the tests of each example that is tested with Segue's own harnesses. It reports an example that
// needs an unsupported package otherwise.
func dropInternalTests(t *testing.T, sources map[string]string, supported string) {
	t.Helper()

	var dirs []string

	for name, code := range sources {
		if paths := unlisted(code, supported); len(paths) > 0 && strings.HasSuffix(name, "_test.go") {
			dirs = append(dirs, filepath.Dir(name))
		} else if len(paths) > 0 {
			t.Errorf("%s imports %q", name, paths)
		}
	}

	for name := range sources {
		if strings.HasSuffix(name, "_test.go") && slices.Contains(dirs, filepath.Dir(name)) {
			must(t, os.Remove(name))
		}
	}
}

// makeModule turns the examples below old into a module that has the requirements of their release, and this source as Segue.
// They import each other by paths that this source also has, so the module gets a view of it without examples.
func makeModule(t *testing.T, old string) {
	t.Helper()

	source, err := filepath.Abs(root)
	must(t, err)

	entries, err := os.ReadDir(source)
	must(t, err)

	view, examples := t.TempDir(), filepath.Join(old, "examples")

	for _, e := range entries {
		if e.Name() != "examples" {
			must(t, os.Symlink(filepath.Join(source, e.Name()), filepath.Join(view, e.Name())))
		}
	}

	write(t, examples+"/go.mod", read(t, old+"/go.mod"))
	write(t, examples+"/go.sum", read(t, old+"/go.sum")+read(t, root+"/go.sum"))
	run(t, examples, "go", "mod", "edit", "-module", module+"/examples", "-require", module+"@v0.0.0", "-replace", module+"="+view)

	// A nested module of examples joins this one, and contributes its requirements.
	for name, text := range files(t, examples, "/go.mod") {
		if filepath.Dir(name) == examples {
			continue
		}

		for _, m := range regexp.MustCompile(`(?m)^\t(\S+) (v\S+)$`).FindAllStringSubmatch(text, -1) {
			run(t, examples, "go", "mod", "edit", "-require", m[1]+"@"+m[2])
		}

		must(t, os.Remove(name))
	}
}

// files returns the contents of the files below dir whose paths have a suffix.
func files(t *testing.T, dir, suffix string) map[string]string {
	t.Helper()

	found := map[string]string{}

	must(t, filepath.WalkDir(dir, func(name string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(name, suffix) {
			found[name] = read(t, name)
		}

		return err
	}))

	return found
}

func write(t *testing.T, name, text string) {
	t.Helper()

	must(t, os.MkdirAll(filepath.Dir(name), 0o700))
	must(t, os.WriteFile(name, []byte(text), 0o600))
}

func run(t *testing.T, dir string, args ...string) {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir

	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}
