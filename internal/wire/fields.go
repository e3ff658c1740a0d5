package wire

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// maxFields is the largest number of fields of a struct. To detect duplicates, the decoder keeps one bit per field
// in a fixed-size array on the stack.
const maxFields = 512

// structure fills in the fields of p, the compiled description of a struct type.
func (b *builder) structure(p *plan, path string) {
	hidden := b.collect(p, p.typ, nil, path)

	p.part = p.part || hidden > 0

	if len(p.fields) == 0 && hidden > 0 {
		b.fail(path, "%v has only unexported fields. %s", p.typ, Advice)
	}

	if len(p.fields) > maxFields {
		b.fail(path, "%v has %d fields, at most %d are supported", p.typ, len(p.fields), maxFields)
	}

	slices.SortStableFunc(p.fields, func(x, y field) int { return bytes.Compare(x.key, y.key) })

	p.index = make(map[string]int, len(p.fields))

	for i, f := range p.fields {
		if other, dup := p.index[f.name]; dup {
			b.fail(path, "%v has two fields with the wire name %q: %s and %s", p.typ, f.name, p.fields[other].goName, f.goName)
		}

		p.index[f.name] = i
		p.omits = p.omits || f.omit
	}
}

// collect appends the fields of t, and of the structs embedded in it, to p. It returns the number of unexported
// fields that it skipped.
func (b *builder) collect(p *plan, t reflect.Type, index []int, path string) (hidden int) {
	for i := range t.NumField() {
		sf := t.Field(i)

		tag, ok := b.tag(sf, path)
		if !ok || tag.skip || IsLock(sf.Type) {
			p.part = true

			continue
		}

		at := append(slices.Clip(index), i)

		switch {
		case sf.Anonymous && !tag.noinline && Inlines(sf.Type):
			hidden += b.embedded(p, sf, tag, at, path)
		case !sf.IsExported():
			hidden++
		default:
			f := field{name: tag.name, goName: sf.Name, index: at, omit: tag.omitempty, offset: offsetOf(p.typ, at)}
			f.key = appendString(nil, f.name)
			copy(f.block[:], f.key)
			f.plan = b.build(sf.Type, join(path, sf.Name))
			p.fields = append(p.fields, f)
		}
	}

	return hidden
}

// Inlines reports whether an embedded field of type t is a struct or a pointer
// to one whose fields count as fields of the outer struct.
func Inlines(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	return t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]() && CustomOf(t) == nil && unpaired(t) == "" && HeldBy(t) == nil
}

func (b *builder) embedded(
	p *plan, sf reflect.StructField, tag fieldTag, at []int, path string,
) (hidden int) {
	switch {
	case sf.Type.Kind() == reflect.Pointer:
		b.fail(join(path, sf.Name), "an embedded pointer is ambiguous when it is nil. Give the field a name")
	case tag.name != sf.Name:
		b.fail(join(path, sf.Name), "an embedded struct has no name on the wire. Add \"noinline\" to the tag to keep %q", tag.name)
	case tag.omitempty:
		b.fail(join(path, sf.Name), "\"omitempty\" has no meaning on an embedded struct. Put it on the fields")
	default:
		return b.collect(p, sf.Type, at, path)
	}

	return 0
}

// fieldTag is a parsed msgpack tag.
type fieldTag struct {
	name                      string
	skip, omitempty, noinline bool
}

// tag parses the msgpack tag of a field: "name,option,option". If the field is unusable, it records an error and
// returns false.
func (b *builder) tag(sf reflect.StructField, path string) (fieldTag, bool) {
	path = join(path, sf.Name)
	name, options, _ := strings.Cut(sf.Tag.Get("msgpack"), ",")

	if sf.Name == "_msgpack" {
		b.fail(path, "struct-level options are not supported: structs are encoded as maps. Remove the field")

		return fieldTag{}, false
	}

	tag := fieldTag{name: name, skip: name == "-"}
	if name == "" {
		tag.name = sf.Name
	}

	if strings.ContainsAny(name, `:'"\`) || !utf8.ValidString(name) || len(name) > DefaultKey {
		b.fail(path, "invalid name %q in the tag: want UTF-8 of at most %d bytes, without colons or quotes", name, DefaultKey)

		return fieldTag{}, false
	}

	for option := range strings.SplitSeq(options, ",") {
		switch option {
		case "":
		case "omitempty":
			tag.omitempty = true
		case "inline":
			if !sf.Anonymous {
				b.fail(path, "\"inline\" is only for embedded structs")
			}
		case "noinline":
			tag.noinline = true
		default:
			b.fail(path, "the tag option %q is not supported: use omitempty, inline or noinline", option)
		}
	}

	return tag, true
}

func join(path, name string) string {
	if path == "" {
		return name
	}

	return path + "." + name
}
