package schema

import (
	"errors"
	"fmt"
	"reflect"
)

// errBothWays reports a step or op that lacks the function for one direction.
var errBothWays = errors.New("both functions are required, so that the step can be rolled back")

// An op is an [Op] of this package.
type op struct {
	up, down func(d *Doc) error
	shape    func(f Fields, dir Direction) error
	doc      OpDoc
	moves    bool       // the op never looks at a value, so encoded values can simply be copied
	reads    bool       // the op may read any field
	names    nameChange // set if it adds, drops or renames a field

	// These are set if the op only converts one field. They let it run directly on encoded bytes, in a [splice].
	field      string
	converts   map[Direction]converter
	reversible map[Direction]converter // like converts, but fails for a value that does not convert back
}

// Up implements [Op].
func (o *op) Up(_ *Ctx, d *Doc) error { return o.up(d) }

// Down implements [Op].
func (o *op) Down(_ *Ctx, d *Doc) error { return o.down(d) }

// Shape implements [Op].
func (o *op) Shape(f Fields, dir Direction) error { return o.shape(f, dir) }

// Doc implements [Op].
func (o *op) Doc() OpDoc { return o.doc }

// Rename renames field a of the older version to b. Names are wire names: the msgpack tag if
// there is one, or else the Go field name. It is lossless.
func Rename(a, b string) Op {
	return &op{
		up:   func(d *Doc) error { return d.Rename(a, b) },
		down: func(d *Doc) error { return d.Rename(b, a) },
		shape: func(f Fields, dir Direction) error {
			if dir == Down {
				return renameField(f, b, a)
			}

			return renameField(f, a, b)
		},
		doc:   OpDoc{Text: fmt.Sprintf("rename %s to %s", a, b), Loss: Lossless},
		names: nameChange{older: a, newer: b},
		moves: true,
	}
}

func renameField(f Fields, from, to string) error {
	had, ok := f[from]
	if !ok {
		return fmt.Errorf("field %s does not exist", from)
	}

	if _, dup := f[to]; dup {
		return fmt.Errorf("field %s already exists", to)
	}

	delete(f, from)
	f[to] = had

	return nil
}

// Add adds a field, which is def in an upgraded state. A downgrade drops it.
//
// The type of def must match the field's shape: use int32(3) for an int32. It is encoded
// immediately, so later changes to def have no effect.
func Add[T any](field string, def T) Op {
	p := newPresence(field, def)

	return &op{
		up: p.appear, down: p.vanish,
		shape: func(f Fields, dir Direction) error { return p.shape(f, dir == Up) },
		doc:   OpDoc{Text: "add " + field, Loss: LossDown},
		names: nameChange{newer: field},
		moves: true,
	}
}

// AddFrom is [Add] with a value computed from the older state. The function may use [Get] to
// read the fields as the preceding ops left them, and must not modify them.
func AddFrom[T any](field string, value func(*Doc) (T, error)) Op {
	var none T

	p := newPresence(field, none)
	if value == nil {
		p.err = errors.New("a function that computes the field is required")
	}

	return &op{
		up: func(d *Doc) error {
			if d.Has(field) {
				return present(field)
			}

			v, err := protect(ClassTransform, func() (T, error) { return value(d) })
			if err != nil {
				return at(field, err)
			}

			return Set(d, field, v)
		},
		down:  p.vanish,
		shape: func(f Fields, dir Direction) error { return p.shape(f, dir == Up) },
		doc:   OpDoc{Text: "add " + field + ", computed from the rest", Loss: LossDown},
		names: nameChange{newer: field},
		reads: true,
	}
}

// Drop removes a field in an upgrade. A downgrade sets it to backDefault.
//
// The type of backDefault must match the field's shape. It is encoded immediately, so later
// changes to it have no effect. Unless [Was] declares the older version, the field is assumed
// to have no omitempty.
func Drop[T any](field string, backDefault T) Op {
	p := newPresence(field, backDefault)

	return &op{
		up: p.vanish, down: p.appear,
		shape: func(f Fields, dir Direction) error { return p.shape(f, dir == Down) },
		doc:   OpDoc{Text: "drop " + field, Loss: LossUp},
		names: nameChange{older: field},
		moves: true,
	}
}

// A presence is a field that exists in only one of a step's two versions.
type presence struct {
	field string
	def   []byte
	typ   Shape
	err   error // set if the op is invalid; reported by Define
}

func newPresence[T any](field string, def T) presence {
	shape, err := valueShape(reflect.TypeFor[T]())
	if err != nil {
		return presence{field: field, err: fmt.Errorf("default value: %w", err)}
	}

	b, err := marshal(&def)
	if err != nil {
		return presence{field: field, err: fmt.Errorf("default value: %w", err)}
	}

	return presence{field: field, def: b, typ: shape}
}

func (p presence) appear(d *Doc) error {
	if d.Has(p.field) {
		return present(p.field)
	}

	d.set(p.field, p.def)

	return nil
}

func (p presence) vanish(d *Doc) error {
	d.Delete(p.field)

	return nil
}

// shape adds the field to f, or takes it away.
func (p presence) shape(f Fields, appears bool) error {
	if p.err != nil {
		return p.err
	}

	if !appears {
		if err := holds(f, p.field, p.typ); err != nil {
			return err
		}

		delete(f, p.field)

		return nil
	}

	if _, dup := f[p.field]; dup {
		return fmt.Errorf("field %s already exists", p.field)
	}

	f[p.field] = Field{Shape: p.typ, adopt: true}

	return nil
}

// Convert changes the type or meaning of a field. Both functions must be pure and must not
// modify their argument. Either direction may lose data; to prevent that, return an error, and
// the process stays on its node. Unless [Was] declares the older version, the field is assumed
// to have the same omitempty option in both.
func Convert[A, B any](field string, up func(A) (B, error), down func(B) (A, error)) Op {
	return conversion(field, OpDoc{
		Text: fmt.Sprintf("convert %s from %s to %s", field, reflect.TypeFor[A](), reflect.TypeFor[B]()),
		Loss: LossUp | LossDown,
	}, up, down)
}

// conversion is an op that turns a field of type A into one of type B by a
// function, and back by another.
func conversion[A, B any](field string, doc OpDoc, up func(A) (B, error), down func(B) (A, error)) *op {
	older, errA := valueShape(reflect.TypeFor[A]())
	newer, errB := valueShape(reflect.TypeFor[B]())
	err := errors.Join(errA, errB)

	if up == nil || down == nil {
		err = errBothWays
	}

	return &op{
		up:   func(d *Doc) error { return convertField(d, field, up) },
		down: func(d *Doc) error { return convertField(d, field, down) },
		shape: func(f Fields, dir Direction) error {
			switch {
			case err != nil:
				return err
			case dir == Down:
				return replaceField(f, field, newer, older)
			}

			return replaceField(f, field, older, newer)
		},
		doc: doc, field: field, converts: map[Direction]converter{Up: converterOf(up), Down: converterOf(down)},
		reversible: map[Direction]converter{Up: reversibleConverter(up, down), Down: reversibleConverter(down, up)},
	}
}

func convertField[A, B any](d *Doc, field string, fn func(A) (B, error)) error {
	a, err := Get[A](d, field)
	if err != nil {
		return err
	}

	b, err := protect(ClassTransform, func() (B, error) { return fn(a) })
	if err != nil {
		return at(field, err)
	}

	return Set(d, field, b)
}

func replaceField(f Fields, field string, from, to Shape) error {
	if err := holds(f, field, from); err != nil {
		return err
	}

	had := f[field]
	had.Shape, had.adopt = to, true
	f[field] = had

	return nil
}

// holds reports an error if the field is not there in that shape.
func holds(f Fields, field string, want Shape) error {
	had, ok := f[field]
	if !ok {
		return fmt.Errorf("field %s does not exist", field)
	}

	if !had.Shape.Equal(want) {
		return fmt.Errorf("field %s is %s, but the op expects %s", field, had.Shape.title(), want.title())
	}

	return nil
}
