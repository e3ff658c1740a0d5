package schema

import (
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/devmode"
)

// inDevelopment returns the definition c unchanged, except under "segue dev", which keeps state while the source
// is edited. There it returns a definition with one version for each shape that the kind has had in any build.
func (c *chain) inDevelopment() (*chain, error) {
	mode := devmode.Current()
	if mode == nil {
		return c, nil
	}

	d, revisions, err := c.continuing(mode.Past(c.name))
	if err != nil {
		return nil, fmt.Errorf(`kind %q: %w; "segue dev --reset" deletes the development state`, c.name, err)
	}

	mode.Define(c.name, revisions)

	return d, nil
}

// continuing returns a definition that converts from the past revisions to the head of c, and all its revisions. A
// revision is a shape that some build had, numbered independently of the version declared in the source. The
// result uses the declared steps where they apply, and otherwise converts by field name.
func (c *chain) continuing(past []devmode.Revision) (*chain, []devmode.Revision, error) {
	revisions, err := c.appendRevisions(past)
	if err != nil {
		return nil, nil, err
	}

	if len(revisions) > MaxVersions {
		return nil, nil, fmt.Errorf("the type was edited more than %d times", MaxVersions)
	}

	last := len(revisions) - 1
	d := &chain{
		name: c.name, oldest: Version(revisions[0].Version), head: Version(revisions[last].Version), versions: make([]revision, last+1),
		validate: c.validate, afterLoad: c.afterLoad, limits: c.limits, inner: c.inner, maxBytes: c.maxBytes, maxResidue: c.maxResidue,
		jsonErr: c.jsonErr,
	}
	d.docs.New = c.docs.New

	for i, r := range revisions {
		d.versions[i], err = c.revisionOf(r)
		if err != nil {
			return nil, nil, err
		}

		if i > 0 {
			declared := c.stepBetween(Version(revisions[i-1].Declared), Version(r.Declared))
			s := adapt(declared, Version(r.Version-1), d.versions[i-1].shape, d.versions[i].shape)
			d.steps, revisions[i].Changes = append(d.steps, s), s.bridge.changes()
		}
	}

	return d, revisions, nil
}

// appendRevisions adds the declared versions that lead from the last past revision to the head.
func (c *chain) appendRevisions(past []devmode.Revision) ([]devmode.Revision, error) {
	from, next := c.oldest, uint32(c.oldest)

	if len(past) > 0 {
		last := past[len(past)-1]

		shape, err := ParseShape(last.Shape)
		if err != nil {
			return nil, err
		}

		from, next = c.nearest(shape, Version(last.Declared)), last.Version+1
		if from == Version(last.Declared) && c.at(from).shape.Equal(shape) {
			from++
		}
	}

	for v := from; v <= c.head; v++ {
		past = append(past, devmode.Revision{Version: next, Declared: uint32(v), Shape: c.at(v).shape.String()})
		next++
	}

	return past, nil
}

// nearest returns the lowest version, starting at declared, to which a conversion of shape by field name loses the
// fewest fields. If a developer adds a field and writes its step only in a later build, the state thus skips that
// step, which would reset the field to its default.
func (c *chain) nearest(shape Shape, declared Version) Version {
	lost := func(v Version) int { return len(compareByName(shape.n, c.at(v).shape.n).lost) }

	best := min(max(declared, c.oldest), c.head)
	for v := best + 1; v <= c.head; v++ {
		if lost(v) < lost(best) {
			best = v
		}
	}

	return best
}

// revisionOf returns the shape of r, along with its Go type if c still defines that version with the same shape.
func (c *chain) revisionOf(r devmode.Revision) (revision, error) {
	if v := Version(r.Declared); c.knows(v) && c.at(v).shape.String() == r.Shape {
		return *c.at(v), nil
	}

	shape, err := ParseShape(r.Shape)
	if err != nil {
		return revision{}, err
	}

	parsed := revision{shape: shape}
	parsed.settle()

	return parsed, nil
}

// stepBetween returns nil unless one step joins the versions.
func (c *chain) stepBetween(from, to Version) *step {
	if to != from+1 || !c.knows(from) || !c.knows(to) {
		return nil
	}

	return c.stepFrom(from)
}

// adapt returns a step between two shapes that uses the declared step, which may be nil, if it still applies.
func adapt(declared *step, from Version, older, newer Shape) *step {
	if declared != nil {
		s := *declared
		s.from = from
		s.older = older.n
		s.newer = newer.n
		s.moves = false

		if s.typed != nil && (!alike(declared.older, older.n) || !alike(declared.newer, newer.n)) {
			s.bridge = &bridge{older: older.n, newer: newer.n, typedOlder: declared.older, typedNewer: declared.newer}
		}

		if s.check(&older, newer) == nil {
			return &s
		}
	}

	return &step{
		from: from, note: "Carry the fields over by name.", older: older.n, newer: newer.n, loss: LossUp | LossDown,
		bridge: &bridge{older: older.n, newer: newer.n},
	}
}

// A bridge converts between two shapes by field name. It exists only under "segue dev".
type bridge struct {
	older, newer *node
	// These are the shapes that a [Typed] step's functions take and return, or nil without such a step. An upgrade
	// converts by name from older to typedOlder, runs the function, and converts by name from typedNewer to newer.
	typedOlder, typedNewer *node
}

// changes describes an upgrade across b, which may be nil.
func (b *bridge) changes() []string {
	switch {
	case b == nil:
		return nil
	case b.typedOlder == nil:
		return compareByName(b.older, b.newer).lines()
	}

	return append(compareByName(b.older, b.typedOlder).lost, compareByName(b.typedNewer, b.newer).lost...)
}

// containers maps the containers' names in the newer shape to those in the older one: the same name, or "" if the
// older shape has no compatible field.
func (b *bridge) containers(names map[string]string) map[string]string {
	names = maps.Clone(names)

	for head, name := range names {
		older, ok := b.older.fields[name]
		if !ok || !carries(cursor{n: older.Shape.n}, cursor{n: b.newer.fields[name].Shape.n}) {
			names[head] = ""
		}
	}

	return names
}

// crossBridge takes a step that has a bridge.
func (m *migration) crossBridge(s *step, dir Direction) error {
	shapes := []*node{s.bridge.older, s.bridge.typedOlder, s.bridge.typedNewer, s.bridge.newer}
	if dir == Down {
		slices.Reverse(shapes)
	}

	if s.typed == nil {
		return m.carryByName(shapes[0], shapes[3])
	}

	if err := m.carryByName(shapes[0], shapes[1]); err != nil {
		return err
	}

	if err := m.convert(s.typed, dir); err != nil {
		return err
	}

	return m.carryByName(shapes[2], shapes[3])
}

func (m *migration) carryByName(from, to *node) error {
	raw, err := m.encode()
	if err != nil {
		return err
	}

	if err := scan(raw, m.chain.limits); err != nil {
		return err
	}

	m.raw, err = carryOrZero(raw, cursor{n: from}, cursor{n: to})

	return err
}
