package evolve

import (
	"fmt"
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"

	"github.com/segue-cluster/segue/internal/stateprobe"
)

// stepsMethod is the method with which a type declares its own steps; see schema.Steps.
const stepsMethod = "Steps"

// declared returns a type of the main module with its package, or nil if it is foreign, generic or local to a function.
func (src *source) declared(t stateprobe.Type) (*packages.Package, types.Object) {
	i := slices.IndexFunc(src.packages, func(p *packages.Package) bool { return p.PkgPath == t.Package })
	if i < 0 {
		return nil, nil
	}

	return src.packages[i], src.packages[i].Types.Scope().Lookup(t.Name)
}

// methodSlot returns the slot in the list that a type's method Steps returns, and false if there is no such list.
func (src *source) methodSlot(t stateprobe.Type) (slot, bool) {
	p, object := src.declared(t)
	if object == nil {
		return slot{}, false
	}

	method, _, _ := types.LookupFieldOrMethod(object.Type(), true, p.Types, stepsMethod)
	if method == nil || fileAt(p, method.Pos()) == nil {
		return slot{}, false
	}

	want := fmt.Sprintf("%s.Steps[%s.%s]", schemaPath, t.Package, t.Name)

	for _, decl := range fileAt(p, method.Pos()).Decls {
		if f, ok := decl.(*ast.FuncDecl); !ok || f.Name.Pos() != method.Pos() {
			continue
		}

		for n := range ast.Preorder(decl) {
			if list, ok := n.(*ast.CompositeLit); ok && p.TypesInfo.TypeOf(list).String() == want {
				at := slot{pkg: p, end: list.Rbrace, inMethod: true}
				if len(list.Elts) > 0 {
					at.last = list.Elts[len(list.Elts)-1]
				}

				return at, true
			}
		}
	}

	return slot{}, false
}

// shareSlots replaces the new options of several handlers with a new method Steps of their type, if it can have one.
func (src *source) shareSlots(s *step, slots []slot) []slot {
	c := &s.changes[0]
	rest := slices.DeleteFunc(slices.Clone(slots), func(at slot) bool { return at.option != "" })

	p, object := src.declared(c.Type)
	if len(slots)-len(rest) < 2 || object == nil || slices.Contains(src.methods, c.Type) || c.sharesTypeWithUnchanged() {
		return slots
	}

	if taken, _, _ := types.LookupFieldOrMethod(object.Type(), true, p.Types, stepsMethod); taken != nil {
		return slots
	}

	src.methods = append(src.methods, c.Type)

	return append(rest, slot{pkg: p, end: fileAt(p, object.Pos()).FileEnd, inMethod: true, receiver: c.Type.Name})
}

// sharesTypeWithUnchanged reports whether a message or reply without steps has the type of c, and is already frozen with
// its present shape. A method Steps would give it a version that it must not have.
func (c *change) sharesTypeWithUnchanged() bool {
	return slices.ContainsFunc(c.report.Schemas, func(s stateprobe.Schema) bool {
		versions := c.frozen[s.Name]

		return s.Type == c.Type && strings.Contains(s.Name, ".") && len(versions) == 1 && versions[0].Shape.Equal(c.newer)
	})
}

// declareSteps adds the method Steps, with its first step.
func (d *draft) declareSteps(at slot, step string) {
	d.add(edit{at.end, at.end, fmt.Sprintf(
		"\n// Steps converts older versions of %s, for every handler that uses it.\n"+
			"func (%[1]s) Steps() %[2]s {\nreturn %[2]s{\n%[3]s,\n}\n}\n",
		at.receiver, d.qualify(schemaPath)+"Steps["+at.receiver+"]", step)})
}
