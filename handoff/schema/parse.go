package schema

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// ParseShape parses the canonical format of [Shape.String].
//
// Unsupported: only Segue's own packages may use it.
func ParseShape(text string) (Shape, error) {
	p := shapeParser{rest: text}

	n, err := p.node()
	if err == nil && p.rest != "" {
		err = errors.New("unexpected text after the shape")
	}

	if err != nil {
		return Shape{}, fmt.Errorf("shape, at byte %d of %d: %w", len(text)-len(p.rest), len(text), err)
	}

	if s := (Shape{n}); s.String() == text {
		return s, nil
	}

	return Shape{}, errors.New("shape: not in canonical form (fields must be sorted)")
}

// A shapeParser reads one shape from the front of rest.
type shapeParser struct {
	rest  string
	nodes int
}

func (p *shapeParser) skip(prefix string) bool {
	rest, ok := strings.CutPrefix(p.rest, prefix)
	p.rest = rest

	return ok
}

func (p *shapeParser) want(token string) error {
	if !p.skip(token) {
		return fmt.Errorf("want %q", token)
	}

	return nil
}

// number reads the digits in front of end.
func (p *shapeParser) number(end string) (int, error) {
	digits := strings.TrimLeft(p.rest, "0123456789")

	n, err := strconv.ParseInt(p.rest[:len(p.rest)-len(digits)], 10, 32)
	if err != nil {
		return 0, errors.New("want a number")
	}

	p.rest = digits

	return int(n), p.want(end)
}

func (p *shapeParser) node() (*node, error) {
	p.nodes++
	if p.nodes > maxShapeNodes {
		return nil, fmt.Errorf("more than %d parts", maxShapeNodes)
	}

	n := &node{}

	var err error

	switch {
	case p.skip("{"):
		n.form = formStruct
		n.fields, err = p.fields()

		return n, err
	case strings.HasPrefix(p.rest, "oneof{"), strings.HasPrefix(p.rest, "codec{"):
		n.form = formCustom
		n.scalar, p.rest, _ = strings.Cut(p.rest, "{")
		n.fields, err = p.fields()

		return n, err
	case p.skip("^"):
		n.form = formBack
		n.size, err = p.number("")

		return n, err
	case p.skip("[]"):
		n.form = formList
	case p.skip("*"):
		n.form = formPointer
	case p.skip("["):
		n.form = formArray
		n.size, err = p.number("]")
	case p.skip("map["):
		n.form = formMap
		n.key, err = p.node()
		if err == nil {
			err = p.want("]")
		}
	default:
		return p.scalar()
	}

	if err == nil {
		n.elem, err = p.node()
	}

	return n, err
}

// fields parses a struct after its opening brace.
func (p *shapeParser) fields() (map[string]Field, error) {
	fields := make(map[string]Field)

	for !p.skip("}") {
		if len(fields) > 0 {
			if err := p.want(";"); err != nil {
				return nil, err
			}
		}

		end := strings.IndexAny(p.rest, "?:")
		if end < 0 {
			return nil, errors.New("want a name and a colon")
		}

		name, err := readName(p.rest[:end])
		if err != nil {
			return nil, err
		}

		p.rest = p.rest[end:]
		f := Field{OmitEmpty: p.skip("?")}

		if err := p.want(":"); err != nil {
			return nil, err
		}

		n, err := p.node()
		if err != nil {
			return nil, err
		}

		f.Shape = Shape{n}
		fields[name] = f
	}

	return fields, nil
}

// readName reverses [writeName].
func readName(s string) (string, error) {
	head, rest, escaped := strings.Cut(s, "%")

	var b strings.Builder

	for b.WriteString(head); escaped; b.WriteString(head) {
		if len(rest) < 2 {
			return "", errors.New("want two hex digits after %")
		}

		c, err := strconv.ParseUint(rest[:2], 16, 8)
		if err != nil {
			return "", errors.New("want two hex digits after %")
		}

		b.WriteByte(byte(c))
		head, rest, escaped = strings.Cut(rest[2:], "%")
	}

	return b.String(), nil
}

func (p *shapeParser) scalar() (*node, error) {
	if p.skip("bytes[") {
		size, err := p.number("]")

		return &node{form: formScalar, scalar: fmt.Sprintf("bytes[%d]", size)}, err
	}

	name := p.rest
	if end := strings.IndexAny(name, ";]}"); end >= 0 {
		name = name[:end]
	}

	family, escaped, _ := strings.Cut(strings.TrimSuffix(name, ")"), "(")
	if format, err := readName(escaped); err == nil && name != "" && name == opaqueName(wire.Family(family), format) {
		p.rest = p.rest[len(name):]

		return &node{form: formScalar, scalar: name}, nil
	}

	for _, t := range scalarTypes() {
		if name == scalarName(t) {
			p.rest = p.rest[len(name):]

			return &node{form: formScalar, scalar: name, typ: t}, nil
		}
	}

	return nil, fmt.Errorf("unknown type %.64q", name)
}

// scalarTypes returns a Go type for each built-in scalar, so that suggested ops can name it.
func scalarTypes() []reflect.Type {
	return []reflect.Type{
		reflect.TypeFor[bool](), reflect.TypeFor[string](), reflect.TypeFor[time.Time](), reflect.TypeFor[[]byte](),
		reflect.TypeFor[int8](), reflect.TypeFor[int16](), reflect.TypeFor[int32](), reflect.TypeFor[int64](),
		reflect.TypeFor[uint8](), reflect.TypeFor[uint16](), reflect.TypeFor[uint32](), reflect.TypeFor[uint64](),
		reflect.TypeFor[float32](), reflect.TypeFor[float64](),
	}
}
