package docs_test

import (
	"go/ast"
	"go/build"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// nightlyOnly matches the tests that are too long for .ci/run, or that need Erlang.
var nightlyOnly = regexp.MustCompile(
	`^Test(ExploreLarge\w*|Soak|Peers|FanOut|MutantsAreStopped|OneNodeAtATime|WithFeature|FaultyRoutes|Outages|MixedVersions|Throttled)$`)

// nightlyModule is the suite that compiles Kubernetes.
const nightlyModule = "test/platform/kubernetes"

var (
	makeVariable  = regexp.MustCompile(`(?m)^([A-Z0-9_]+) *[?:]= *(.*)$`)
	makeReference = regexp.MustCompile(`\$\([^()]*\)`)
	shellWord     = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s;&|])+|[;&|\n]`)
	testName      = regexp.MustCompile(`^(Test|Fuzz)([^a-z]|$)`)
)

// A goTest is one "go test" command of the Makefile.
type goTest struct {
	packages  []string // patterns, relative to the root of the repository
	module    string
	tags      []string
	run, skip string
	tagged    bool // it leaves out the default tests, with .ci/tagged
}

// A testFunc is a top-level test.
type testFunc struct{ module, file, name string }

func (g goTest) selects(t *testing.T, f testFunc) bool {
	t.Helper()

	dir := path.Dir(f.file)
	inPackages := slices.ContainsFunc(g.packages, func(pattern string) bool {
		tree, recursive := strings.CutSuffix(pattern, "...")

		return dir == pattern || (recursive && strings.HasPrefix(dir+"/", tree) && !strings.HasPrefix(dir, ".ci/"))
	})

	if f.module != g.module || !inPackages || !regexp.MustCompile(g.run).MatchString(f.name) {
		return false
	}

	if g.skip != "" && regexp.MustCompile(g.skip).MatchString(f.name) {
		return false
	}

	return f.compiles(t, g.tags) && (!g.tagged || !f.compiles(t, nil))
}

func (f testFunc) compiles(t *testing.T, tags []string) bool {
	t.Helper()

	linux := build.Default
	linux.GOOS = "linux"
	linux.BuildTags = tags

	compiled, err := linux.MatchFile(path.Split(f.file))
	if err != nil {
		t.Fatal(err)
	}

	return compiled
}

// shellWords splits commands into their unquoted words and the separators between commands.
func shellWords(text string) []string {
	words := shellWord.FindAllString(strings.ReplaceAll(text, "\\\n", " "), -1)
	for i, word := range words {
		words[i] = strings.NewReplacer(`'`, "", `"`, "").Replace(word)
	}

	return words
}

// expand replaces the variables of a recipe. The functions of make yield nothing.
func expand(recipe string, variables map[string]string) string {
	for makeReference.MatchString(recipe) {
		recipe = makeReference.ReplaceAllStringFunc(recipe, func(reference string) string {
			return variables[reference[2:len(reference)-1]]
		})
	}

	return strings.ReplaceAll(recipe, "$$", "$")
}

// parseGoTest reads a command from the word after "go". It reports false unless that runs tests.
func parseGoTest(words []string) (goTest, bool) {
	g := goTest{module: "."}

	if words[0] == "-C" {
		g.module = words[1]
		words = words[2:]
	}

	if words[0] != "test" {
		return g, false
	}

	for i := 1; !slices.Contains([]string{";", "&", "|", "\n", "-args"}, words[i]); i++ {
		flag, value, joined := strings.Cut(words[i], "=")
		if !joined {
			value = words[i+1]
		}

		switch {
		case flag == "-c" || flag == "-list":
			return g, false
		case flag == "-tags":
			g.tags = append(g.tags, strings.Split(value, ",")...)
		case flag == "-race":
			g.tags = append(g.tags, "race")
		case flag == "-run":
			g.run, _, _ = strings.Cut(value, "/") // the rest selects subtests
		case flag == "-exec":
			g.tagged = strings.Contains(value, ".ci/tagged ")
		case flag == "-skip":
			g.skip = value
		case strings.HasPrefix(flag, "./"):
			g.packages = append(g.packages, path.Join(g.module, flag))
		}
	}

	if g.packages == nil && g.tags == nil {
		g.packages = []string{g.module}
	}

	return g, true
}

// goTests returns the "go test" commands that a script runs through make.
func goTests(t *testing.T, script string) []goTest {
	t.Helper()

	defaults := map[string]string{}
	for _, m := range makeVariable.FindAllStringSubmatch(read(t, "Makefile"), -1) {
		defaults[m[1]] = m[2]
	}

	var commands []goTest

	targets := recipes(t)

	for target, calls := range invocations(t, script) {
		for _, args := range calls {
			variables := maps.Clone(defaults)

			for _, word := range shellWords(args) {
				name, value, _ := strings.Cut(word, "=")
				variables[name] = value
			}

			words := shellWords(expand(targets[target], variables))
			for i, word := range words {
				if word != "go" {
					continue
				}

				if g, ok := parseGoTest(words[i+1:]); ok {
					commands = append(commands, g)
				}
			}
		}
	}

	return commands
}

// testFuncs returns the top-level tests of all modules of the repository.
func testFuncs(t *testing.T) []testFunc {
	t.Helper()

	var found []testFunc

	err := fs.WalkDir(os.DirFS("."), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{".git", "dist", "testdata"}, d.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(file, "_test.go"):
			return nil
		}

		for _, f := range nodes[*ast.FuncDecl](parse(t, read(t, file))) {
			if f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
				found = append(found, testFunc{module: moduleOf(file), file: file, name: f.Name.Name})
			}
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return found
}

func moduleOf(file string) string {
	dir := path.Dir(file)
	if _, err := os.Stat(path.Join(dir, "go.mod")); err == nil || dir == "." {
		return dir
	}

	return moduleOf(dir)
}

func TestEverySuiteRuns(t *testing.T) {
	commands := map[string][]goTest{".ci/run": goTests(t, ".ci/run"), ".ci/nightly": goTests(t, ".ci/nightly")}
	tests := testFuncs(t)

	if !slices.Contains(tests, testFunc{module: ".", file: "test/process/docs/selection_test.go", name: t.Name()}) {
		t.Fatalf("this test is not among the %d that were found", len(tests))
	}

	for _, f := range tests {
		script := ".ci/run"
		if nightlyOnly.MatchString(f.name) || f.module == nightlyModule {
			script = ".ci/nightly"
		}

		if !slices.ContainsFunc(commands[script], func(g goTest) bool { return g.selects(t, f) }) {
			t.Errorf("%s: no command of %s selects %s; check the tags, packages and -run patterns in the Makefile", f.file, script, f.name)
		}
	}
}

// The race detector aside, a suite must not run the default tests of its packages again.
func TestDefaultTestsRunOnce(t *testing.T) {
	commands := slices.DeleteFunc(goTests(t, ".ci/run"), func(g goTest) bool { return slices.Contains(g.tags, "race") })

	for _, f := range testFuncs(t) {
		if !f.compiles(t, nil) {
			continue
		}

		runs := 0

		for _, g := range commands {
			if g.selects(t, f) {
				runs++
			}
		}

		if runs > 1 {
			t.Errorf("%s: %d commands of .ci/run select %s; give the suite's command a -run pattern or $(TAGGED)", f.file, runs, f.name)
		}
	}
}
