package schema

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// extChunks is the key of the [Manifest] extension with the oldest version in which a state can be sent in chunks:
// 4 bytes, big-endian. It is part of the wire format.
const extChunks = "pieces"

// supportsChunks reports whether the manifest's release can transfer a state of version v in chunks.
func (m Manifest) supportsChunks(v Version) bool {
	b := m.Ext[extChunks]

	return len(b) == 4 && v >= Version(binary.BigEndian.Uint32(b))
}

// A division converts container entries separately from the rest of the state, so that they can be sent in chunks.
// It is a reduced copy of the kind's versions and steps (a [chain]): its states have only the map fields, and its
// steps only the ops on those fields. It covers the versions from the head back to the first step that needs all
// entries at once.
type division struct {
	*chain

	names map[Version]map[string]string // each container's name in a version, by its name in the head
}

// divide returns the division for a state whose containers l lists, or nil if there are none.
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

// divide returns a copy of the step with only its ops on maps, and the containers' names in the step's older
// version. It returns nil if the step may need all entries at once.
func (s *step) divide(newer Fields, names map[string]string) (*step, map[string]string) {
	if s.typed != nil || s.exit != "" || s.touches != nil {
		return nil, nil
	}

	if s.bridge != nil {
		return s, s.bridge.containers(names)
	}

	part := *s
	part.ops = nil
	part.moves = false
	part.loss = Lossless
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
				names[head] = appeared(before, f) // the op renamed the container, or added it if the result is ""
			}
		}
	}

	return &part, names
}

// concernsMaps reports whether an op affects a map. The result ok is false if the op cannot run entry by entry, or
// may read any field.
func concernsMaps(o Op, before, after Fields) (concerns, ok bool) {
	moves, inMap := false, ""

	switch o := o.(type) {
	case *op:
		moves = o.moves
		if o.reads {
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

		if o.Shape(without, Down) != nil { // the op fails without this map, so it affects the map
			return true, moves || inMap == name
		}
	}

	name := appeared(before, after)

	return name != "" && after[name].Shape.n.form == formMap, true
}

// appeared returns the field that an op added, or "".
func appeared(before, after Fields) string {
	for name := range after {
		if _, ok := before[name]; !ok {
			return name
		}
	}

	return ""
}

// only removes the fields that are not maps from a state of version v.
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

// encodeAs is [chain.encodeAs] for a state that has only container entries.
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

// decodeFrom is [chain.decodeFrom] for a state that has only container entries.
func (d *division) decodeFrom(ctx *Ctx, b []byte, from Version) (any, error) {
	err := d.reach(from)
	if err == nil && from != d.head { // the steps must not see the other fields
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
