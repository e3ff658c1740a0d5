package schema

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// extPieces is the entry of a [Manifest] with the oldest version in which a state
// can travel in pieces: 4 bytes, big-endian. It is wire.
const extPieces = "pieces"

// pieces reports whether a state of version v can travel in pieces on this side.
func (m Manifest) pieces(v Version) bool {
	b := m.Ext[extPieces]

	return len(b) == 4 && v >= Version(binary.BigEndian.Uint32(b))
}

// A division is how the entries of containers go through the versions by
// themselves: a chain in which each step has only the ops that concern maps, and
// states have only these. Its oldest version is the last one to which no step needs
// a container as a whole.
type division struct {
	*chain

	names map[Version]map[string]string // of the containers, by those in the head
}

// divide returns the division of a kind whose state has that layout.
func (c *chain) divide(l *section.Layout) *division {
	if l == nil {
		return nil
	}

	d := &division{names: map[Version]map[string]string{c.head: {}}}
	for _, name := range l.Names() {
		d.names[c.head][name] = name
	}

	d.chain = &chain{
		name: c.name, head: c.head, newHead: c.newHead, limits: c.limits, inner: c.inner, maxBytes: c.maxBytes, maxResidue: c.maxResidue,
	}
	d.docs.New = func() any { return new(Doc) }

	v := c.head
	for ; v > c.oldest; v-- {
		s, names := c.stepFrom(v-1).divide(c.at(v).fields, d.names[v])
		if s == nil {
			break
		}

		d.steps = append([]*step{s}, d.steps...)
		d.names[v-1] = names
	}

	d.oldest, d.versions = v, c.versions[v-c.oldest:]

	return d
}

// divide returns the part of a step that concerns maps, and what the containers are
// called before it. It returns nil if the step may need all entries at once.
func (s *step) divide(newer Fields, names map[string]string) (*step, map[string]string) {
	if s.typed != nil || s.exit != "" || s.touches != nil {
		return nil, nil
	}

	if s.bridge != nil {
		return s, s.bridge.containers(names)
	}

	part := *s
	part.ops, part.moves, part.loss = nil, false, Lossless
	f, names := maps.Clone(newer), maps.Clone(names)

	for _, o := range slices.Backward(s.ops) {
		before := maps.Clone(f)
		if o.Shape(f, Down) != nil {
			return nil, nil
		}

		concerns, ok := concernsMaps(o, before, f)
		if !ok {
			return nil, nil
		}

		if concerns {
			part.ops = append([]Op{o}, part.ops...)
			part.loss |= o.Doc().Loss
		}

		for head, name := range names {
			if _, ok := f[name]; !ok {
				names[head] = appeared(before, f) // "": the older version does not have it
			}
		}
	}

	return &part, names
}

// concernsMaps reports whether an op concerns a map, and whether it does it entry by
// entry. An op that may read any field is not ok.
func concernsMaps(o Op, before, after Fields) (concerns, ok bool) {
	moves, inMap := false, ""

	switch o := o.(type) {
	case *op:
		if moves = o.moves; o.reads {
			return false, false
		}
	case *inside:
		if o.form == formMap {
			inMap = o.field
		}
	default:
		return false, false
	}

	for name, f := range before {
		if f.Shape.n.form != formMap {
			continue
		}

		without := maps.Clone(before)
		delete(without, name)

		if o.Shape(without, Down) != nil { // it needs this map
			return true, moves || inMap == name
		}
	}

	name := appeared(before, after)

	return name != "" && after[name].Shape.n.form == formMap, true
}

// appeared returns the field that an op brought, "" if there is none.
func appeared(before, after Fields) string {
	for name := range after {
		if _, ok := before[name]; !ok {
			return name
		}
	}

	return ""
}

// only leaves of a state of version v what a division is about.
func (d *division) only(b []byte, v Version) ([]byte, error) {
	fields, err := wire.SplitMap(b, nil)
	if err != nil {
		return nil, classify(err)
	}

	fields = slices.DeleteFunc(fields, func(f wire.Field) bool {
		of, known := d.at(v).fields[string(f.Name)]

		return known && of.Shape.n.form != formMap
	})

	return wire.JoinMap(make([]byte, 0, len(b)), fields), nil
}

// encodeAs is that of the chain for a state that has only entries.
func (d *division) encodeAs(ctx *Ctx, v any, to Version) ([]byte, error) {
	b, err := d.encodeHead(ctx, v)
	if err == nil && to != d.head {
		b, err = d.only(b, d.head)
	}

	if err != nil {
		return nil, d.start(ctx, d.head, to).place(err)
	}

	return d.migrate(ctx, b, d.head, to)
}

// decodeFrom is that of the chain for a state that has only entries.
func (d *division) decodeFrom(ctx *Ctx, b []byte, from Version) (any, error) {
	err := d.reach(from)
	if err == nil && from != d.head { // there the steps must not see the other fields
		b, err = d.only(b, from)
	}

	if err != nil {
		return nil, d.start(ctx, from, d.head).place(err)
	}

	return d.chain.decodeFrom(ctx, b, from)
}

// Container returns the name that one of the head's containers has in a version, or "" if that
// version lacks it.
func (k *Kind[T]) Container(name string, v Version) string {
	if k.c.division == nil {
		return ""
	}

	return k.c.division.names[v][name]
}
