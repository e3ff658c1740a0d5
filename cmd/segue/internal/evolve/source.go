package evolve

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/tools/go/ast/astutil"
	"golang.org/x/tools/go/packages"

	"github.com/segue-cluster/segue/internal/stateprobe"
)

// A source is the code of a service, with pending edits.
type source struct {
	packages []*packages.Package
	sites    []*site
	timers   []string          // the message types of timers
	drafts   map[string]*draft // by path
	names    []string          // names of the added variables
	methods  []stateprobe.Type // the types that get a method Steps
}

// A draft holds the pending edits of one file.
type draft struct {
	pkg     *packages.Package
	file    *ast.File
	edits   []edit
	imports map[string]string // imports to add: package name by path
}

// An edit replaces the text from pos to end.
type edit struct {
	pos, end token.Pos
	text     string
}

// A slot is a list of arguments or elements that a step is appended to.
type slot struct {
	pkg    *packages.Package
	last   ast.Expr  // nil if the list is empty
	end    token.Pos // of the closing bracket
	spread bool      // last is a slice that is passed with "..."
	option string    // function of package node to wrap the step in, such as MessageSteps, or ""

	inMethod bool   // the list is the result of a type's method Steps
	receiver string // set if that method is yet to be declared, at end
}

func fileAt(p *packages.Package, pos token.Pos) *ast.File {
	for _, f := range p.Syntax {
		if f.FileStart <= pos && pos <= f.FileEnd {
			return f
		}
	}

	return nil
}

func (src *source) draftAt(p *packages.Package, pos token.Pos) *draft {
	name := p.Fset.File(pos).Name()
	if src.drafts[name] == nil {
		src.drafts[name] = &draft{pkg: p, file: fileAt(p, pos), imports: map[string]string{}}
	}

	return src.drafts[name]
}

// addStep adds the step to every call that declares one of the step's schemas.
func (src *source) addStep(s *step) error {
	var slots []slot

	for i := range s.changes {
		found, err := src.slotsOf(&s.changes[i])
		if err != nil {
			return err
		}

		for _, slot := range found {
			if !slices.Contains(slots, slot) {
				slots = append(slots, slot)
			}
		}
	}

	for _, group := range grouped(src.shareSlots(s, slots)) {
		if err := src.fill(s, group); err != nil {
			return err
		}
	}

	src.mark(s)

	return nil
}

// grouped divides slots into those that can share a variable: the slots of one package, except for a method Steps,
// which may run before the variable is initialized.
func grouped(slots []slot) (groups [][]slot) {
	for _, at := range slots {
		i := slices.IndexFunc(groups, func(g []slot) bool { return g[0].pkg == at.pkg && g[0].inMethod == at.inMethod })
		if i < 0 {
			groups = append(groups, []slot{at})
		} else {
			groups[i] = append(groups[i], at)
		}
	}

	return groups
}

// slotsOf returns the slots that must receive the step of c. If the declaring call has a version argument, as
// schema.Define does, slotsOf also raises that version.
func (src *source) slotsOf(c *change) ([]slot, error) {
	var slots []slot

	inMethod, hasMethod := src.methodSlot(c.Type)

	for _, s := range src.sites {
		option, ok := s.declares(c)
		if !ok {
			continue
		}

		switch steps := s.option(option); {
		case !s.handler:
			src.raise(s, c.Head+1)
			slots = append(slots, s.slotIn(s.call, ""))
		case steps != nil:
			slots = append(slots, s.slotIn(steps, ""))
		case hasMethod:
			slots = append(slots, inMethod)
		case c.Head == 1:
			slots = append(slots, s.slotIn(s.call, option))
		default:
			return nil, fmt.Errorf("%s: cannot find node.%s among the options of %s; add the step by hand",
				s.pkg.Fset.Position(s.call.Pos()), option, c.Name)
		}
	}

	if len(slots) == 0 {
		return nil, fmt.Errorf("cannot find the call that declares %s with the type %s in this module; add the step by hand",
			c.Name, c.Type.Name)
	}

	return slots, nil
}

// slotIn returns the slot at the end of a call's variadic arguments, or of the slice literal that the call passes
// with "...". A new option is never added to such a literal, because other handlers may share the slice.
func (s *site) slotIn(call *ast.CallExpr, option string) slot {
	at, list := slot{pkg: s.pkg, end: call.Rparen, spread: call.Ellipsis.IsValid(), option: option}, call.Args

	if literal := s.spreadLiteral(call); literal != nil && option == "" {
		at.end = literal.Rbrace
		at.spread = false
		list = literal.Elts
	}

	if len(list) > 0 {
		at.last = list[len(list)-1]
	}

	return at
}

// raise sets the version argument of a Define or MustDefine call to head. If the argument is a named constant that
// no other such call uses, it edits the constant's declaration instead.
func (src *source) raise(s *site, head uint32) {
	version := s.call.Args[1]

	shared := slices.ContainsFunc(src.sites, func(other *site) bool {
		return other != s && !other.handler && other.resolve(other.call.Args[1]) == s.resolve(version)
	})
	if literal, ok := s.resolve(version).(*ast.BasicLit); ok && !shared {
		version = literal
	}

	src.draftAt(s.pkg, version.Pos()).add(edit{version.Pos(), version.End(), strconv.FormatUint(uint64(head), 10)})
}

// fill writes a step into the slots of one package. A single slot gets the step's code inline; several slots refer
// to a new package-level variable.
func (src *source) fill(s *step, slots []slot) error {
	first := src.draftAt(slots[0].pkg, slots[0].end)

	text, err := (&coder{qualify: first.qualify, types: s.changes[0].report.Types}).lens(s)
	if err != nil {
		return err
	}

	if len(slots) > 1 {
		typeName := cmp.Or(bareName(s.changes[0].Type.Name), "shared")
		name := src.newName(first.pkg, typeName, s.from())
		end := first.file.FileEnd

		first.add(edit{end, end, fmt.Sprintf("\n// %s converts %s between versions %d and %d.\nvar %[1]s = %[5]s\n",
			name, typeName, s.from(), s.from()+1, text)})
		text = name
	}

	for _, at := range slots {
		src.draftAt(at.pkg, at.end).extend(at, text)
	}

	return nil
}

func (src *source) newName(p *packages.Package, typeName string, from uint32) string {
	letters := []rune(typeName)
	letters[0] = unicode.ToLower(letters[0])

	base := fmt.Sprintf("%sStep%d", string(letters), from)
	name := base

	for n := 2; p.Types.Scope().Lookup(name) != nil || slices.Contains(src.names, name); n++ {
		name = fmt.Sprintf("%sv%d", base, n)
	}

	src.names = append(src.names, name)

	return name
}

func (d *draft) add(e edit) {
	if e.pos == e.end || !slices.Contains(d.edits, e) {
		d.edits = append(d.edits, e)
	}
}

func (d *draft) extend(at slot, text string) {
	if at.option != "" {
		text = d.qualify(nodePath) + at.option + "(" + text + ")"
	}

	line := func(pos token.Pos) int { return d.pkg.Fset.PositionFor(pos, false).Line }

	switch {
	case at.receiver != "":
		d.declareSteps(at, text)
	case at.last == nil:
		d.add(edit{at.end, at.end, "\n" + text + ",\n"})
	case at.spread:
		d.add(edit{at.last.Pos(), at.last.Pos(), "append("})
		d.add(edit{at.last.End(), at.last.End(), ", " + text + ")"})
	case line(at.end) > line(at.last.End()): // the list ends with a comma, and perhaps a comment
		d.add(edit{at.end, at.end, text + ",\n"})
	case strings.Contains(text, "Lens("):
		d.add(edit{at.last.End(), at.last.End(), ",\n" + text})
	default:
		d.add(edit{at.last.End(), at.last.End(), ", " + text})
	}
}

// qualify returns the prefix of a package's names in the file, and imports the package if necessary.
func (d *draft) qualify(importPath string) string {
	if importPath == d.pkg.PkgPath || importPath == "main" {
		return ""
	}

	for _, spec := range d.file.Imports {
		switch name := d.pkg.TypesInfo.PkgNameOf(spec); {
		case name == nil || name.Imported().Path() != importPath || name.Name() == "_":
		case name.Name() == ".":
			return ""
		default:
			return name.Name() + "."
		}
	}

	d.imports[importPath] = path.Base(importPath)

	for _, imported := range d.pkg.Types.Imports() {
		if imported.Path() == importPath {
			d.imports[importPath] = imported.Name()
		}
	}

	return d.imports[importPath] + "."
}

// edited returns the files with the edits applied.
func (src *source) edited() ([]file, error) {
	var files []file

	for _, name := range slices.Sorted(maps.Keys(src.drafts)) {
		before, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}

		after, err := src.drafts[name].apply(before)
		if err != nil {
			return nil, fmt.Errorf("failed to edit %s: %w", name, err)
		}

		files = append(files, file{path: name, before: before, after: after})
	}

	return files, nil
}

func (d *draft) apply(before []byte) ([]byte, error) {
	positions := d.pkg.Fset.File(d.file.FileStart)
	if positions.Size() != len(before) {
		return nil, errChanged
	}

	slices.SortStableFunc(d.edits, func(a, b edit) int { return cmp.Or(cmp.Compare(a.pos, b.pos), cmp.Compare(a.end, b.end)) })

	var text bytes.Buffer

	done := 0
	for _, e := range d.edits {
		text.Write(before[done:max(done, positions.Offset(e.pos))])
		text.WriteString(e.text)
		done = positions.Offset(e.end)
	}

	text.Write(before[done:])

	fset := token.NewFileSet()

	parsed, err := parser.ParseFile(fset, "", text.Bytes(), parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	for _, importPath := range slices.Sorted(maps.Keys(d.imports)) {
		astutil.AddImport(fset, parsed, importPath)
	}

	text.Reset()
	err = format.Node(&text, fset, parsed)

	return text.Bytes(), err
}
