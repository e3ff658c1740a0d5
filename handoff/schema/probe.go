package schema

import (
	"errors"

	"github.com/segue-cluster/segue/internal/stateprobe"
)

// probe completes a build for "segue state freeze --write". The steps may not fit an edited type until
// that command has added one, so a definition that fails is repeated without them.
func (b *builder) probe(c *chain, failed error) (*chain, error) {
	if failed != nil {
		stateprobe.NoteProblem(b.name, failed)

		bare := &builder{name: b.name, head: b.head, headType: b.headType, types: map[Version]declaration{b.head: b.types[b.head]}}

		var err error
		c, err = bare.build()
		if err != nil {
			return nil, errors.Join(failed, err)
		}
	}

	c.at(c.head).shape.n.noteTypes()

	return c, nil
}

// noteTypes records the Go types in n that its shape does not determine.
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
