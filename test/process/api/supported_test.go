package api_test

import (
	"flag"
	"fmt"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

var update = flag.Bool("update", false, "rewrite the list of supported names")

const (
	module = "github.com/segue-cluster/segue"
	root   = "../../.."
	list   = "docs/reference/api.txt"
	header = `# The supported Go API of Segue: a program that uses only these names compiles with the next release.
# Names that are marked unsupported, package cluster and the rest of package handoff may change in any release.
# "make docs" writes this file. Review each change: a line that is removed or changed can break users' programs.
`
)

// traceTypes are the types of package handoff that node.Config.Trace needs. They and their constants are supported.
var traceTypes = []string{"Trace", "FrameKind", "Peer", "Progress", "Role", "Rule", "Session"}

func TestListMatchesTheSource(t *testing.T) {
	t.Parallel()

	own, adapter := publicDirs(t)
	got := header

	for _, s := range []*surface{describe(t, load(t, root, own...)), describe(t, load(t, root+"/otelsegue", append(adapter, "node")...))} {
		for _, p := range s.packages {
			if section := "\npackage " + p.PkgPath + "\n"; !strings.Contains(got, section) {
				got += section + strings.Join(s.lines[p], "\n") + "\n"

				for _, problem := range s.unusable(p) {
					t.Error(problem)
				}
			}
		}
	}

	if *update {
		if err := os.WriteFile(filepath.Join(root, list), []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	if want := read(t, filepath.Join(root, list)); got != want {
		t.Errorf("%s differs from the source; if the change is intended, run \"make docs\":\n%s%s",
			list, lacking("- ", want, got), lacking("+ ", got, want))
	}
}

// A reader copies from the examples in go doc, so they may import only what a reader's program can.
func TestExamplesImportOnlySupportedPackages(t *testing.T) {
	t.Parallel()

	supported := read(t, filepath.Join(root, list))
	own, adapter := publicDirs(t)

	for _, dir := range append(own, adapter...) {
		names, _ := filepath.Glob(filepath.Join(root, dir, "*_test.go")) // the pattern is valid

		for _, name := range names {
			if code := read(t, name); strings.Contains(code, "\nfunc Example") {
				for _, path := range unlisted(code, supported) {
					t.Errorf("%s has an example, and imports %s", name, path)
				}
			}
		}
	}
}

// unlisted returns the packages of Segue that code imports and the list of supported names lacks.
func unlisted(code, supported string) (paths []string) {
	for _, m := range regexp.MustCompile(`(?m)^(?:import|\t)(?: ?\w+)? ?"(`+module+`[^"]*)"$`).FindAllStringSubmatch(code, -1) {
		if !strings.Contains(supported, "\npackage "+m[1]+"\n") && !strings.HasPrefix(m[1], module+"/examples/") {
			paths = append(paths, m[1])
		}
	}

	return paths
}

func read(t *testing.T, name string) string {
	t.Helper()

	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}

	return string(b)
}

// lacking returns the lines of a that b lacks.
func lacking(prefix, a, b string) string {
	var text strings.Builder

	for line := range strings.Lines(a) {
		if !strings.Contains("\n"+b, "\n"+line) {
			text.WriteString(prefix + line)
		}
	}

	return text.String()
}

// publicDirs returns the directories of the packages that users may import: those of the root module, and otelsegue.
// It looks at every source file, which makes the test cache depend on them.
func publicDirs(t *testing.T) (own, adapter []string) {
	t.Helper()

	err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (d.Name()[0] == '.' || d.Name() == "testdata"):
			return fs.SkipDir
		case d.IsDir() && slices.Contains([]string{"cluster", "dist", "examples", "test"}, name):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		code, dir := read(t, filepath.Join(root, name)), filepath.Dir(name)

		switch {
		case strings.Contains("/"+name, "/internal/") || strings.Contains("\n"+code, "\npackage main\n"):
		case strings.HasPrefix(dir, "otelsegue"):
			adapter = append(adapter, dir)
		default:
			own = append(own, dir)
		}

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return slices.Compact(slices.Sorted(slices.Values(own))), slices.Compact(slices.Sorted(slices.Values(adapter)))
}

// load reads the declarations of packages from source, which is much cheaper than compiling them.
func load(t *testing.T, from string, dirs ...string) []*packages.Package {
	t.Helper()

	var paths []string
	for _, dir := range dirs {
		paths = append(paths, filepath.Join(module, dir))
	}

	return loadPatterns(t, &packages.Config{Dir: from}, paths...)
}

func loadPatterns(t *testing.T, cfg *packages.Config, patterns ...string) []*packages.Package {
	t.Helper()

	cfg.Context, cfg.Mode = t.Context(), packages.NeedName|packages.NeedTypes|packages.NeedImports|packages.NeedDeps

	all, err := packages.Load(cfg, patterns...)
	if err != nil || len(all) == 0 {
		t.Fatalf("loading %q gives %d packages: %v", patterns, len(all), err)
	}

	for p := range packages.Postorder(all) {
		for _, err := range p.Errors {
			t.Error(err)
		}
	}

	if t.Failed() {
		t.FailNow()
	}

	slices.SortFunc(all, func(a, b *packages.Package) int { return strings.Compare(a.PkgPath, b.PkgPath) })

	return all
}

// A surface describes the exported names of some packages.
type surface struct {
	t        *testing.T
	packages []*packages.Package
	lines    map[*packages.Package][]string
	needs    map[*packages.Package][]need
	nameable map[*types.TypeName]bool // the supported types, and those that supported aliases stand for
}

// A need is the type of a supported name.
type need struct {
	name string
	typ  types.Type
}

func describe(t *testing.T, all []*packages.Package) *surface {
	t.Helper()

	s := &surface{
		t: t, packages: all,
		lines: map[*packages.Package][]string{}, needs: map[*packages.Package][]need{}, nameable: map[*types.TypeName]bool{},
	}

	for _, p := range all {
		for _, name := range p.Types.Scope().Names() {
			if obj := p.Types.Scope().Lookup(name); obj.Exported() && (p.Name != "handoff" || tracing(obj)) {
				s.declare(p, obj)
			}
		}
	}

	return s
}

// tracing reports whether obj is one of [traceTypes], or a constant of one.
func tracing(obj types.Object) bool {
	return slices.ContainsFunc(traceTypes, func(name string) bool {
		typ := obj.Pkg().Scope().Lookup(name)
		_, constant := obj.(*types.Const)

		return obj == typ || (constant && typ != nil && types.Identical(obj.Type(), typ.Type()))
	})
}

// declare lists a package-level name, with its fields and methods.
func (s *surface) declare(p *packages.Package, obj types.Object) {
	name := p.Name + "." + obj.Name()

	switch obj := obj.(type) {
	case *types.Const:
		s.add(p, obj, name, "const "+text(p, obj.Type()), obj.Type())
	case *types.Var:
		s.add(p, obj, name, "var "+text(p, obj.Type()), obj.Type())
	case *types.Func:
		s.add(p, obj, name, text(p, obj.Type()), obj.Type())
	case *types.TypeName:
		s.declareType(p, obj, name)
	}
}

func (s *surface) declareType(p *packages.Package, obj *types.TypeName, name string) {
	under := obj.Type().Underlying()
	form, needed := text(p, under), under

	switch under := under.(type) {
	case *types.Struct:
		form, needed = "struct", nil
	case *types.Interface:
		if under.IsMethodSet() {
			form, needed = "interface", nil
		}
	case *types.Signature:
		if strings.HasSuffix(name, "Option") { // only the package's own functions make one
			form, needed = "option", nil
		}
	}

	parameters := strings.TrimPrefix(text(p, obj.Type()), obj.Name())
	if !s.add(p, obj, name, "type"+parameters+" "+form, needed) {
		return
	}

	s.nameable[obj] = true
	if named, ok := types.Unalias(obj.Type()).(*types.Named); ok {
		s.nameable[named.Obj()] = true
	}

	s.declareFields(p, name, under)

	for _, m := range methods(obj.Type()) {
		signature := strings.TrimPrefix(text(p, m.Type()), "func")
		if _, pointer := m.Signature().Recv().Type().(*types.Pointer); pointer {
			s.add(p, m, name+"."+m.Name(), "pointer method"+signature, m.Type())
		} else {
			s.add(p, m, name+"."+m.Name(), "method"+signature, m.Type())
		}
	}
}

// declareFields lists the exported fields of a struct, and those that its unexported embedded fields promote.
func (s *surface) declareFields(p *packages.Package, name string, typ types.Type) {
	fields, ok := typ.Underlying().(*types.Struct)

	for i := 0; ok && i < fields.NumFields(); i++ {
		switch f := fields.Field(i); {
		case f.Exported() && f.Embedded():
			s.add(p, f, name+"."+f.Name(), "embedded "+text(p, f.Type()), f.Type())
		case f.Exported():
			s.add(p, f, name+"."+f.Name(), "field "+text(p, f.Type()), f.Type())
		case f.Embedded():
			s.declareFields(p, name, f.Type())
		}
	}
}

// methods returns the exported methods of a type and of a pointer to it.
func methods(typ types.Type) (all []*types.Func) {
	if !types.IsInterface(typ) {
		typ = types.NewPointer(typ)
	}

	for selection := range types.NewMethodSet(typ).Methods() {
		all = append(all, selection.Obj().(*types.Func))
	}

	// A method set leaves out generic methods.
	if pointer, ok := typ.(*types.Pointer); ok {
		if named, ok := types.Unalias(pointer.Elem()).(*types.Named); ok {
			for m := range named.Methods() {
				if !slices.ContainsFunc(all, func(f *types.Func) bool { return f.Name() == m.Name() }) {
					all = append(all, m)
				}
			}
		}
	}

	slices.SortFunc(all, func(a, b *types.Func) int { return strings.Compare(a.Name(), b.Name()) })

	return slices.DeleteFunc(all, func(m *types.Func) bool { return !m.Exported() })
}

// add lists a name, and reports whether it is supported.
func (s *surface) add(p *packages.Package, obj types.Object, name, description string, needed types.Type) bool {
	if s.markedUnsupported(p, obj) {
		s.lines[p] = append(s.lines[p], name+" unsupported")

		return false
	}

	s.lines[p] = append(s.lines[p], name+" "+description)
	s.needs[p] = append(s.needs[p], need{name, needed})

	return true
}

// markedUnsupported reports whether the comment above a declaration has a line that begins with "Unsupported:".
func (s *surface) markedUnsupported(p *packages.Package, obj types.Object) bool {
	if obj.Pkg() == nil || !strings.HasPrefix(obj.Pkg().Path(), module) {
		return false
	}

	at := p.Fset.Position(obj.Pos())

	for _, line := range slices.Backward(strings.SplitN(read(s.t, at.Filename), "\n", at.Line)[:at.Line-1]) {
		comment, ok := strings.CutPrefix(strings.TrimSpace(line), "//")
		if !ok || strings.HasPrefix(comment, " Unsupported:") {
			return ok
		}
	}

	return false
}

// text formats a type as code in package p would.
func text(p *packages.Package, typ types.Type) string {
	return types.TypeString(typ, func(other *types.Package) string {
		if other == p.Types {
			return ""
		}

		return other.Name()
	})
}

// unusable describes each supported name of p that needs a type of Segue which is not supported.
func (s *surface) unusable(p *packages.Package) (problems []string) {
	for _, n := range s.needs[p] {
		for _, obj := range mentioned(n.typ) {
			if obj.Pkg() != nil && strings.HasPrefix(obj.Pkg().Path(), module) && !s.nameable[obj] {
				problems = append(problems, fmt.Sprintf("%s needs %s.%s, which is not supported", n.name, obj.Pkg().Path(), obj.Name()))
			}
		}
	}

	return problems
}

// mentioned returns the named types that a type is made of.
func mentioned(typ types.Type) (all []*types.TypeName) {
	var parts []types.Type

	switch typ := types.Unalias(typ).(type) {
	case *types.Named:
		all, parts = append(all, typ.Obj()), slices.Collect(typ.TypeArgs().Types())
	case *types.Map:
		parts = []types.Type{typ.Key(), typ.Elem()}
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		parts = []types.Type{typ.Elem()}
	case *types.Signature:
		parts = []types.Type{typ.Params(), typ.Results()}
		for p := range typ.TypeParams().TypeParams() {
			parts = append(parts, p.Constraint())
		}
	case *types.Tuple:
		for v := range typ.Variables() {
			parts = append(parts, v.Type())
		}
	case *types.Struct:
		for f := range typ.Fields() {
			parts = append(parts, f.Type())
		}
	case *types.Interface:
		for m := range typ.Methods() {
			parts = append(parts, m.Type())
		}
	}

	for _, part := range parts {
		all = append(all, mentioned(part)...)
	}

	return all
}
