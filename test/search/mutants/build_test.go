//go:build simulation

package mutants_test

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	module   = "github.com/segue-cluster/segue"
	examples = "../../../examples"
	copies   = "testdata/generated" // exists only in the overlay
)

// A mutant is selected by its index plus one.
type mutant struct {
	file   string // within the examples
	line   int
	step   bool // it is in a schema's steps or in a package's variable, rather than in a handler
	change string
}

// A source is a package of the examples.
type source struct {
	fset    *token.FileSet
	imports types.Importer
	texts   map[string]string // of all examples, by file
	files   map[string]*ast.File
	info    *types.Info
	pkg     *types.Package
}

// A builder makes two copies of the examples. The new one contains all mutants.
type builder struct {
	t       *testing.T
	fset    *token.FileSet
	imports types.Importer
	texts   map[string]string
	overlay map[string]string
	dir     string
	mutants []mutant
}

// build compiles this package's tests together with both copies.
func build(t *testing.T) (program string, list []mutant) {
	t.Helper()

	b := &builder{t: t, fset: token.NewFileSet(), texts: map[string]string{}, overlay: map[string]string{}, dir: t.TempDir()}
	b.read()

	mutated := maps.Clone(b.texts)

	for _, name := range slices.Sorted(maps.Keys(b.texts)) {
		if slices.ContainsFunc(deployments, func(d deployment) bool { return d.mutates(name) }) {
			mutated[name] = b.mutate(name)
		}
	}

	b.addCopy("old", b.texts)
	b.addCopy("new", mutated)
	b.addReleases()

	overlay, err := json.Marshal(map[string]map[string]string{"Replace": b.overlay})
	fleettest.Must(t, err)

	program = filepath.Join(b.dir, "mutants.test")
	fleettest.Must(t, os.WriteFile(program+".json", overlay, 0o600))
	b.run("test", "-c", "-vet=off", "-tags=simulation", "-overlay", program+".json", "-o", program)

	return program, b.mutants
}

func (b *builder) run(args ...string) string {
	cmd := exec.CommandContext(b.t.Context(), "go", args...)
	cmd.Stderr = b.t.Output()

	out, err := cmd.Output()
	fleettest.Must(b.t, err)

	return string(out)
}

// read loads the files of the examples, and the types of their imports.
func (b *builder) read() {
	exports := map[string]string{}

	for _, example := range []string{"auction", "donation"} {
		for line := range strings.Lines(b.run("list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", examples+"/"+example+"/...")) {
			name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
			exports[name] = file
		}

		fleettest.Must(b.t, fs.WalkDir(os.DirFS(examples), example, func(name string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || strings.HasSuffix(name, "_test.go") {
				return err
			}

			text, err := os.ReadFile(filepath.Join(examples, name))
			b.texts[name] = string(text)

			return err
		}))
	}

	b.imports = importer.ForCompiler(b.fset, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })
}

func (b *builder) load(dir string) *source {
	p := &source{
		fset: b.fset, imports: b.imports, texts: b.texts, files: map[string]*ast.File{},
		info: &types.Info{Types: map[ast.Expr]types.TypeAndValue{}},
	}

	var err error

	for name, text := range b.texts {
		if path.Dir(name) == dir && path.Ext(name) == ".go" {
			p.files[name], err = parser.ParseFile(b.fset, name, text, 0)
			fleettest.Must(b.t, err)
		}
	}

	p.pkg, err = p.check(p.files, p.info)
	fleettest.Must(b.t, err)

	return p
}

func (p *source) check(files map[string]*ast.File, info *types.Info) (*types.Package, error) {
	return (&types.Config{Importer: p.imports}).Check("example", p.fset, slices.Collect(maps.Values(files)), info)
}

func (p *source) between(from, to token.Pos) string {
	f := p.fset.File(from)

	return p.texts[f.Name()][f.Offset(from):f.Offset(to)]
}

func (p *source) text(n ast.Node) string { return p.between(n.Pos(), n.End()) }

// edited returns the text of a node after edits, which are in order.
func (p *source) edited(n ast.Node, edits ...edit) string {
	var text strings.Builder

	at := n.Pos()

	for _, e := range edits {
		text.WriteString(p.between(at, e.from) + e.text)
		at = e.to
	}

	return text.String() + p.between(at, n.End())
}

func (p *source) compiles(name string, e edit) bool {
	f, err := parser.ParseFile(p.fset, "", p.edited(p.files[name], e), 0)
	if err != nil {
		return false
	}

	files := maps.Clone(p.files)
	files[name] = f
	_, err = p.check(files, nil)

	return err == nil
}

func (p *source) qualifier(other *types.Package) string {
	if other == p.pkg {
		return ""
	}

	return other.Name()
}

// mutate returns a file in which each function and initial value is a switch over its mutants.
func (b *builder) mutate(name string) string {
	p := b.load(path.Dir(name))
	file := p.files[name]

	variants := func(code ast.Node, prefix string, step bool) string {
		var cases strings.Builder

		for _, e := range p.edits(code) {
			if p.compiles(name, e) {
				change := fmt.Sprintf("%.40q -> %.40q", p.between(e.from, e.to), e.text)
				b.mutants = append(b.mutants, mutant{name, b.fset.Position(e.from).Line, step, change})
				fmt.Fprintf(&cases, "case \"%d\": %s%s\n", len(b.mutants), prefix, p.edited(code, e))
			}
		}

		return fmt.Sprintf("{switch environment.Getenv(%q) {\n%sdefault: %s%s}}", mutantVariable, &cases, prefix, p.text(code))
	}
	edits := []edit{{file.Name.End(), file.Name.End(), `; import environment "os"`}}

	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			edits = append(edits, edit{n.Body.Pos(), n.Body.End(), variants(n.Body, "", path.Base(name) == "steps.go")})
		case *ast.ValueSpec:
			for _, v := range n.Values {
				if tv := p.info.Types[v]; tv.Value == nil && len(p.edits(v)) > 0 {
					edits = append(edits, edit{v.Pos(), v.End(), "func() " + types.TypeString(tv.Type, p.qualifier) + variants(v, "return ", true) + "()"})
				}
			}
		default:
			return true
		}

		return false
	})

	return p.edited(file, edits...) + "\nvar _ = environment.Getenv\n"
}

func (b *builder) add(name, text string) {
	name, err := filepath.Abs(name)
	fleettest.Must(b.t, err)

	b.overlay[name] = filepath.Join(b.dir, strconv.Itoa(len(b.overlay)))
	fleettest.Must(b.t, os.WriteFile(b.overlay[name], []byte(text), 0o600))
}

// addCopy makes the programs importable, and opens their internal messages to the workload.
func (b *builder) addCopy(side string, texts map[string]string) {
	r := strings.NewReplacer(
		module+"/examples", path.Join(module, "test/search/mutants", copies, side), "package main", "package service", "node.Internal()", "node.Volatile()")

	for name, text := range texts {
		b.add(path.Join(copies, side, name), r.Replace(text))
	}
}

// addReleases fills the variable releases with each package's function that returns its kind.
func (b *builder) addReleases() {
	var dirs []string
	for _, d := range deployments {
		dirs = append(dirs, "old/"+d.from, "new/"+d.to)
	}

	slices.Sort(dirs)

	for i, dir := range slices.Compact(dirs) {
		_, original, _ := strings.Cut(dir, "/")
		scope := b.load(original).pkg.Scope()

		k := slices.IndexFunc(scope.Names(), func(name string) bool { return scope.Lookup(name).Type().String() == "func() "+module+"/node.Kind" })
		if k < 0 {
			b.t.Fatalf("%s has no function that returns its kind", original)
		}

		b.add(path.Join(copies, dir, "export.go"), "package service\nvar ExportedKind = "+scope.Names()[k])
		b.add(fmt.Sprintf("release%d_test.go", i), fmt.Sprintf("package mutants_test\nimport %q\nfunc init() { releases[%q] = service.ExportedKind }",
			path.Join(module, "test/search/mutants", copies, dir), dir))
	}
}
