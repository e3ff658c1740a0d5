package schema

import (
	"errors"
	"fmt"
	"slices"
)

// Func converts between versions from and from+1 with two functions on encoded fields, for
// changes that ops and Go types cannot express. The functions may modify only the listed
// fields; [Define] checks that all others are the same in both versions. Both Go types must be
// declared, with [Was] if necessary. The note describes the change and must not be empty.
//
// The functions must be pure and must not retain the Doc. If one returns an error, the process
// stays on its node.
func Func(from Version, note string, touches []string, up, down func(*Ctx, *Doc) error) Part {
	touches = slices.Clone(touches)

	return Part{func(b *builder) {
		switch {
		case up == nil || down == nil:
			b.failStep(from, errBothWays)
		case len(touches) == 0:
			b.failStep(from, errors.New("list the fields that the functions modify"))
		default:
			b.addStep(&step{from: from, note: note, touches: touches, ops: []Op{&funcOp{
				up: up, down: down, doc: OpDoc{Text: "run functions on " + list(touches), Loss: LossUp | LossDown},
			}}})
		}
	}}
}

// A funcOp is the one op of a [Func] step.
type funcOp struct {
	up, down func(*Ctx, *Doc) error
	doc      OpDoc
}

// Up implements [Op].
func (o *funcOp) Up(c *Ctx, d *Doc) error { return o.run(o.up, c, d) }

// Down implements [Op].
func (o *funcOp) Down(c *Ctx, d *Doc) error { return o.run(o.down, c, d) }

// Shape implements [Op]. It does nothing, because [step.untouched] excludes the modified fields.
func (*funcOp) Shape(Fields, Direction) error { return nil }

// Doc implements [Op].
func (o *funcOp) Doc() OpDoc { return o.doc }

func (*funcOp) run(fn func(*Ctx, *Doc) error, c *Ctx, d *Doc) error {
	d.nested = true // normalize the values that fn sets when d is encoded

	return fn(c, d)
}

// untouched deletes the fields that a [Func] step may modify from both versions. It fails if the step lists a
// field that neither has.
func (s *step) untouched(older, newer Fields) error {
	for _, name := range s.touches {
		_, before := older[name]
		_, after := newer[name]

		if !before && !after {
			return fmt.Errorf("it lists field %s, which neither version has", name)
		}

		delete(older, name)
		delete(newer, name)
	}

	return nil
}
