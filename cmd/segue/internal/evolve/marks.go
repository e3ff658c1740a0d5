package evolve

import (
	"go/ast"
	"go/constant"
	"go/types"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/go/packages"
)

// timerTypes returns the types of the messages that a package sets timers with.
func timerTypes(p *packages.Package) (list []string) {
	for _, f := range p.Syntax {
		for n := range ast.Preorder(f) {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) == 0 {
				continue
			}

			name := callee(p, call)
			if strings.Contains(name, nodePath+".") && (strings.HasSuffix(name, ").After") || strings.HasSuffix(name, ").Every")) {
				list = append(list, strings.TrimPrefix(p.TypesInfo.TypeOf(call.Args[len(call.Args)-1]).String(), "*"))
			}
		}
	}

	return list
}

// mark brings node.MustUnderstand up to date for each handler whose message the step changes. It adds the fields that
// are new or contain a new one, and follows renames and drops.
//
// It adds none to the message of a timer, because a process whose timer has a marked value cannot return to the old
// release. Nor does it if the message once had no fields, which node.MustUnderstand refuses.
func (src *source) mark(s *step) {
	for _, at := range src.sites {
		i := slices.IndexFunc(s.changes, func(c change) bool {
			option, ok := at.declares(&c)

			return ok && option == "MessageSteps" && !at.stream
		})
		if i < 0 {
			continue
		}

		c, message := &s.changes[i], at.typeArgs.At(at.message)
		first, _ := c.frozen[c.Name][0].Shape.Fields()

		var added []string

		for _, o := range s.ops {
			if name := goName(message, o.field); o.adds() && name != "" {
				added = append(added, name)
			}
		}

		switch {
		case len(added) == 0:
		case slices.Contains(src.timers, message.String()):
			s.unmarked, added = append(s.unmarked, c.Name+" is the message of a timer"), nil
		case len(first) == 0:
			s.unmarked, added = append(s.unmarked, c.Name+" had no fields in its first version"), nil
		}

		src.writeMarks(at, s.ops, added)
	}
}

// adds reports whether the op adds a field, at any depth.
func (o op) adds() bool { return o.name == "Add" || slices.ContainsFunc(o.inner, op.adds) }

// writeMarks extends or adds the option node.MustUnderstand of a handler. It leaves an option in a variable alone,
// because other handlers may share that.
func (src *source) writeMarks(at *site, ops []op, added []string) {
	message, option := at.typeArgs.At(at.message), at.option("MustUnderstand")
	i := slices.IndexFunc(at.call.Args, func(arg ast.Expr) bool { return arg == ast.Expr(option) })

	before, editable := []string(nil), false
	if i >= 0 {
		before, editable = at.constantStrings(option)
	}

	var names []string

	for _, name := range slices.Concat(before, added) {
		if current := currentName(message, name, ops); current != "" && !slices.Contains(names, current) {
			names = append(names, current)
		}
	}

	if slices.Equal(names, before) {
		return
	}

	d, quoted := src.draftAt(at.pkg, at.call.Pos()), make([]string, len(names))
	for j, name := range names {
		quoted[j] = strconv.Quote(name)
	}

	switch list := strings.Join(quoted, ", "); {
	case !editable:
		d.extend(at.slotIn(at.call, "MustUnderstand"), list)
	case len(names) == 0:
		d.add(edit{at.call.Args[i-1].End(), option.End(), ""})
	default:
		d.add(edit{option.Lparen + 1, option.Rparen, list})
	}
}

// constantStrings returns the arguments of a call, and false unless all are constant.
func (s *site) constantStrings(call *ast.CallExpr) (list []string, ok bool) {
	for _, arg := range call.Args {
		value := s.pkg.TypesInfo.Types[arg].Value
		if value == nil {
			return nil, false
		}

		list = append(list, constant.StringVal(value))
	}

	return list, true
}

// currentName returns the Go name that a marked field has after ops, or "" if the message no longer has it.
func currentName(message types.Type, name string, ops []op) string {
	if field, _, _ := types.LookupFieldOrMethod(message, true, nil, name); field != nil {
		return name
	}

	if i := slices.IndexFunc(ops, func(o op) bool { return o.to != "" && strings.EqualFold(o.field, name) }); i >= 0 {
		return goName(message, ops[i].to)
	}

	return ""
}

// goName returns the Go name of the struct's field with an encoded name, or "" if there is none.
func goName(t types.Type, encoded string) string {
	fields, ok := t.Underlying().(*types.Struct)
	if !ok {
		return ""
	}

	for i := range fields.NumFields() {
		f := fields.Field(i)
		tag, _, _ := strings.Cut(reflect.StructTag(fields.Tag(i)).Get("msgpack"), ",")

		if tag == encoded || (tag == "" && f.Name() == encoded) {
			return f.Name()
		}

		if f.Embedded() {
			if name := goName(f.Type(), encoded); name != "" {
				return name
			}
		}
	}

	return ""
}
