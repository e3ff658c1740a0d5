package lock

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// magic is the first word of a lock, with the version of its format.
const magic = "segue-state/1"

const preface = `# All versions of the states, messages and replies of this service. Releases that
# run depend on them: "segue state freeze" adds to this file, and nobody edits it.
` + magic + "\n"

// String returns the text of the file.
func (f *File) String() string {
	var b strings.Builder

	b.WriteString(preface)

	for _, h := range f.handlers {
		fmt.Fprintln(&b, h)
	}

	for i := range f.Kinds {
		k := &f.Kinds[i]
		if k.gone() {
			fmt.Fprintf(&b, "\nkind %s gone\n", k.Name)
		} else {
			fmt.Fprintf(&b, "\nkind %s reads %d to %d\n", k.Name, k.Oldest, k.Head)
		}

		var before schema.Shape
		for j := range k.Versions {
			k.Versions[j].write(&b, before)
			before = k.Versions[j].Shape
		}
	}

	return b.String()
}

func (v *Version) write(b *strings.Builder, before schema.Shape) {
	fmt.Fprintf(b, "  version %d since %s shape %s\n", v.Version, v.Since, v.Shape.Fingerprint())

	if v.Step.Note != "" {
		fmt.Fprintf(b, "    note %q\n", v.Step.Note)
	}

	if v.Exit != "" {
		fmt.Fprintf(b, "    exit %s\n", v.Exit)
	}

	for _, op := range v.Step.Ops {
		fmt.Fprintf(b, "    op %q %s\n", op.Text, op.Loss)
	}

	writeChange(b, before, v.Shape)

	for _, x := range v.Fixtures {
		fmt.Fprintf(b, "    fixture %x %s\n", x.Sum, x.Name)
	}
}

// writeChange writes the fields that were removed ("-"), added or changed ("+") since the previous version. A
// shape that is not a struct is written whole.
func writeChange(b *strings.Builder, before, now schema.Shape) {
	to, ok := now.Fields()
	if !ok {
		fmt.Fprintf(b, "    is %s\n", spread(now.String(), "    "))

		return
	}

	from, _ := before.Fields()

	for _, name := range slices.Sorted(maps.Keys(from)) {
		if _, ok := to[name]; !ok {
			fmt.Fprintf(b, "    - %s\n", spread(only(from, name), "      "))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(to)) {
		if f := only(to, name); f != only(from, name) {
			fmt.Fprintf(b, "    + %s\n", spread(f, "      "))
		}
	}
}

// only returns the text of one field in shape syntax, without the enclosing braces.
func only(f schema.Fields, name string) string {
	s := schema.Fields{name: f[name]}.Shape().String()

	return s[1 : len(s)-1]
}

// spread puts every field of a shape on its own line, so that a diff shows which field changed. It needs no
// parser, because braces, colons and semicolons are escaped in field names.
func spread(shape, indent string) string {
	var b strings.Builder

	depth := 0
	line := func() { b.WriteString("\n" + indent + strings.Repeat("  ", depth)) }

	for i := range len(shape) {
		switch c := shape[i]; {
		case c == '{' && shape[i+1] == '}':
			b.WriteByte(c)

			depth++
		case c == '{':
			b.WriteByte(c)

			depth++

			line()
		case c == '}':
			depth--

			if shape[i-1] != '{' {
				line()
			}

			b.WriteByte(c)
		case c == ';':
			line()
		case c == ':':
			b.WriteString(": ")
		default:
			b.WriteByte(c)
		}
	}

	return b.String()
}

// gather reverses [spread], line by line: it appends a line to a shape.
func gather(shape, line string) string {
	line = strings.ReplaceAll(line, " ", "")
	if shape == "" || strings.HasSuffix(shape, "{") || strings.HasPrefix(line, "}") {
		return shape + line
	}

	return shape + ";" + line
}

// open reports whether a shape has unclosed braces, and so continues on the next line.
func open(shape string) bool { return strings.Count(shape, "{") > strings.Count(shape, "}") }

// lossOf parses the output of [schema.Loss.String].
func lossOf(s string) (schema.Loss, bool) {
	for _, l := range []schema.Loss{schema.Lossless, schema.LossUp, schema.LossDown, schema.LossUp | schema.LossDown} {
		if l.String() == s {
			return l, true
		}
	}

	return 0, false
}
