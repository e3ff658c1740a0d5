package schema

import (
	"github.com/segue-cluster/segue/internal/stateprobe"
)

// probe finishes a definition in a program that "segue state freeze" runs to learn the current types. With --write, that
// command generates the step for an edited type, so the definition may have failed for lack of that step. In that
// case, probe records the error and defines the kind with only its head version.
func (b *builder) probe(c *chain, failed error) (*chain, error) {
	if failed != nil {
		stateprobe.NoteProblem(b.name, failed)

		bare := &builder{name: b.name, head: b.head, headType: b.headType, types: map[Version]declaration{b.head: b.types[b.head]}}

		var err error
		c, err = bare.build()
		if err != nil {
			return nil, err // the current type itself is invalid, which no step can repair
		}
	}

	c.at(c.head).shape.n.noteTypes()

	return c, nil
}

// noteTypes records the Go types in n that have a custom encoding, because the command cannot infer their names
// from the shape.
func (n *node) noteTypes() {
	if n == nil {
		return
	}

	if n.form == formCustom || (n.form == formScalar && n.scalar != scalarName(n.typ)) {
		stateprobe.NoteType(Shape{n}.String(), n.typ)
	}

	n.key.noteTypes()
	n.elem.noteTypes()

	for _, f := range n.fields {
		f.Shape.n.noteTypes()
	}
}
