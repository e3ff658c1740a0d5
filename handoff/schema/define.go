package schema

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/stateprobe"
)

// maxNameParts is the maximum number of dot-separated parts in a schema's name.
const maxNameParts = 3

// Define creates the schema of a state, message or reply from its Go type T, its current
// version (the head) and the steps from older versions. The steps must reach the head without
// a gap. The oldest version that they start from is the oldest that the kind can read.
//
// The name must never change, so do not derive it from a Go type. It has one to three
// dot-separated parts, each valid for [segue.ValidateKind]: kind for a state, kind.message for
// a message, and kind.message.reply for a reply.
//
// Define checks that the types can be encoded, that the ops apply, and that each step's ops
// account for every difference between its two versions. The error lists all problems and
// suggests missing ops.
func Define[T any](name string, head Version, parts ...Part) (*Kind[T], error) {
	c, err := define(name, head, reflect.TypeFor[T](), parts)
	if err != nil {
		return nil, err
	}

	return &Kind[T]{c}, nil
}

func define(name string, head Version, headType reflect.Type, parts []Part) (*chain, error) {
	b := &builder{
		name: name, head: head, headType: headType,
		types: make(map[Version]declaration), steps: make(map[Version]*step),
	}

	if err := validateName(name); err != nil {
		b.errs = append(b.errs, err)
	}

	if head == 0 {
		b.fail("the current version is 0: versions start at 1")
	}

	b.declare(head, b.headType, "the current type is")

	for i, p := range parts {
		if p.apply == nil {
			b.fail("part %d is empty", i+1)

			continue
		}

		p.apply(b)
	}

	c, err := b.build()
	if stateprobe.Enabled() {
		c, err = b.probe(c, err)
	}

	if err == nil {
		c, err = c.inDevelopment()
	}

	if err != nil {
		return nil, err
	}

	c.newHead = func() any { return reflect.New(headType).Interface() }
	c.division = c.divide(section.LayoutOf(headType))

	return c, nil
}

// MustDefine is like [Define] but panics on an error. Use it for package-level variables.
func MustDefine[T any](name string, head Version, parts ...Part) *Kind[T] {
	k, err := Define[T](name, head, parts...)
	if err != nil {
		panic("schema: " + err.Error())
	}

	return k
}

// A builder collects the parts of a definition and all their errors.
type builder struct {
	name      string
	head      Version
	headType  reflect.Type
	types     map[Version]declaration
	was       []Version
	steps     map[Version]*step
	shortcuts []*shortcut
	validate  func(v any) error
	afterLoad func(v any) error
	limits    Limits
	errs      []error
}

// A declaration is the Go type of one version and, for error messages, the part that declared it.
type declaration struct {
	typ reflect.Type
	by  string
}

func (b *builder) fail(format string, args ...any) {
	b.errs = append(b.errs, fmt.Errorf("kind %q: %s", b.name, fmt.Sprintf(format, args...)))
}

func (b *builder) failStep(from Version, err error) {
	b.errs = append(b.errs, fmt.Errorf("kind %q: step %d -> %d: %w", b.name, from, from+1, err))
}

func (b *builder) declare(v Version, t reflect.Type, by string) {
	d, dup := b.types[v]
	if !dup {
		b.types[v] = declaration{t, by}

		return
	}

	if d.typ != t {
		b.fail("version %d has two Go types: %s %s, but %s %s; adjacent steps must use the same type", v, d.by, d.typ, by, t)
	}
}

func (b *builder) addStep(s *step) {
	switch {
	case s.from == 0:
		b.failStep(s.from, errors.New("versions start at 1"))
	case s.from >= b.head:
		b.failStep(s.from, fmt.Errorf("it starts at or above the current version %d; raise the current version to %d", b.head, s.from+1))
	case b.steps[s.from] != nil:
		b.failStep(s.from, errors.New("declared twice: merge the steps, or give the second its own version"))
	case strings.TrimSpace(s.note) == "":
		b.failStep(s.from, errors.New("missing note: describe what changes and why"))
	default:
		b.steps[s.from] = s
	}
}

// build checks that the steps connect all versions and, only if there is no error so far, that they match the
// versions' shapes. It returns the validated definition.
func (b *builder) build() (*chain, error) {
	c := &chain{
		name: b.name, head: b.head, oldest: b.head, shortcuts: b.shortcuts, validate: b.validate, afterLoad: b.afterLoad,
		limits: b.limits.wire(), inner: b.limits.wire().Inner(), maxBytes: b.limits.maxBytes(),
		maxResidue: cmp.Or(b.limits.Residue, defaultResidue), jsonErr: jsonNames(b.headType),
	}
	c.docs.New = func() any { return new(Doc) }

	b.connect(c)

	if len(b.errs) == 0 {
		b.shapes(c)
	}

	if len(b.errs) > 0 {
		return nil, errors.Join(b.errs...)
	}

	return c, nil
}

// connect orders the steps into one chain that ends at the head.
func (b *builder) connect(c *chain) {
	for b.steps[c.oldest-1] != nil && c.oldest > 1 {
		c.oldest--
		c.steps = append([]*step{b.steps[c.oldest]}, c.steps...)
	}

	for _, v := range slices.Sorted(maps.Keys(b.steps)) {
		if v < c.oldest {
			b.failStep(v,
				fmt.Errorf("the steps do not reach the current version %d: step %d -> %d is missing", b.head, c.oldest-1, c.oldest))
		}
	}

	for _, v := range b.was {
		if !c.knows(v) {
			b.fail("Was(%d) is outside the supported versions %d to %d", v, c.oldest, c.head)
		}
	}

	for _, s := range b.shortcuts {
		if !c.knows(s.from) || !c.knows(s.to) {
			b.failShortcut(s.from, s.to, fmt.Errorf("outside the supported versions %d to %d", c.oldest, c.head))
		}
	}

	if n := len(c.steps) + 1; n > MaxVersions {
		b.fail("%d versions exceed the limit of %d: remove the oldest steps", n, MaxVersions)
	}
}

// validateName reports whether s may name a schema.
func validateName(s string) error {
	parts := strings.Split(s, ".")
	if len(parts) > maxNameParts {
		return fmt.Errorf("schema %q has %d parts, want at most %d: kind.message.reply", s, len(parts), maxNameParts)
	}

	for _, p := range parts {
		if err := segue.ValidateKind(p); err != nil {
			return fmt.Errorf("schema %q: %w", s, err)
		}
	}

	return nil
}
