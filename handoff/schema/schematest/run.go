package schematest

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/stateprobe"
	"github.com/segue-cluster/segue/internal/wire"
)

// Run checks the laws for a kind: the properties of conversions, such as lossless round trips, that the package
// documentation lists. Values come from [Gen] if the version has one. Otherwise, values of the head are random
// values that satisfy the invariant, and those of older versions are converted from the head.
func Run[T any](t *testing.T, kind *schema.Kind[T], opts ...Option) {
	t.Helper()

	// "segue state freeze" first runs the test only so that its call of Lock reports the schemas. The checks
	// could fail before that call, if steps have yet to be generated, and must write no fixture yet.
	if stateprobe.Enabled() {
		return
	}

	s := newSuite(kind)
	all := rapid.Deferred(func() *rapid.Generator[T] { // deferred until the options have added the samples
		return rapid.MakeCustom[T](s.generatorConfig()).Filter(func(v T) bool { return s.valid(v) })
	})
	s.drawn[s.head] = func(r *rapid.T) ([]byte, error) {
		return kind.Encode(all.Draw(r, "value"))
	}

	for _, o := range opts {
		o.apply(s)
	}

	if err := errors.Join(s.errs...); err != nil {
		t.Fatal(err)
	}

	for v := s.oldest; v <= s.head; v++ {
		t.Run(fmt.Sprintf("version %d", v), func(t *testing.T) { s.version(t, v) })
	}
}

// An Option configures [Run].
type Option struct{ apply func(s *suite) }

// Gen sets the generator for version v, whose Go type is V. Its values must satisfy the
// invariant, and convert to every version unless a step returns [schema.ErrDoesNotFit].
func Gen[V any](v schema.Version, g *rapid.Generator[V]) Option {
	return Option{func(s *suite) {
		s.typed(v, reflect.TypeFor[V](), func() (schema.Shape, error) { return schema.ShapeFor[V]() })
		s.drawn[v] = func(r *rapid.T) ([]byte, error) {
			value := g.Draw(r, "value")
			if _, head := s.kind.New().(*V); head && v == s.head {
				return s.encode(&value)
			}

			return wire.AppendState(nil, &value)
		}
	}}
}

// Sample adds a named value of the head, or a pointer to one. It must equal the head's fixture
// of that name, and older fixtures of that name must upgrade to it.
func Sample(name string, value any) Option {
	return Option{func(s *suite) {
		b, err := s.encode(value)
		if err != nil {
			s.errs = append(s.errs, fmt.Errorf("sample %s: %w", name, err))
		}

		s.samples[name] = b
	}}
}

// Window skips the versions below oldest, which should be the oldest version that may still run alongside the
// head. It affects only the test: the kind can still convert them.
func Window(oldest schema.Version) Option {
	return Option{func(s *suite) {
		if oldest > s.head {
			s.errs = append(s.errs, fmt.Errorf("the window starts at version %d, above the current version %d", oldest, s.head))
		}

		s.oldest = max(s.oldest, oldest)
	}}
}

// Dir sets the fixture directory, by default testdata. Fixtures of versions that the kind does
// not have belong to other releases and are ignored.
func Dir(path string) Option {
	return Option{func(s *suite) { s.dir = path }}
}

// Loses declares that the upgrade from each of these versions to the next is lossy by design,
// although none of its ops is.
func Loses(from ...schema.Version) Option {
	return Option{func(s *suite) {
		for _, v := range from {
			s.loss[v] |= schema.LossUp
		}
	}}
}

// A suite holds the test configuration of one kind.
type suite struct {
	kind         schema.Schema
	oldest, head schema.Version
	loss         map[schema.Version]schema.Loss // permitted loss of the step from each version
	types        map[schema.Version]reflect.Type
	drawn        map[schema.Version]func(r *rapid.T) ([]byte, error)
	samples      map[string][]byte // values of the head, encoded
	hasMaps      bool              // the head's shape contains a map
	mayBeNil     []string          // paths declared with NilMaps
	dir          string
	errs         []error
}

func newSuite(kind schema.Schema) *suite {
	m := kind.Manifest()
	s := &suite{
		kind: kind, oldest: m.Oldest, head: m.Head, dir: "testdata",
		loss:    make(map[schema.Version]schema.Loss),
		types:   make(map[schema.Version]reflect.Type),
		drawn:   make(map[schema.Version]func(r *rapid.T) ([]byte, error)),
		samples: make(map[string][]byte),
	}

	history := schema.History(kind)
	s.hasMaps = strings.Contains(history[len(history)-1].Shape.String(), "map[")

	// Skip the versions before a schema.Restart step, which cannot be upgraded to the head.
	for _, e := range m.Exits {
		if e.Verdict == schema.VerdictRestart {
			m.Fingerprints = m.Fingerprints[e.From+1-m.Oldest:]
			m.Oldest = e.From + 1
		}
	}

	s.oldest = m.Oldest

	// To list every step, plan an upgrade from a release that has only the oldest version.
	m.Head = m.Oldest
	m.Fingerprints = m.Fingerprints[:1]
	m.Exits = nil
	for _, hop := range kind.Plan(m).Up {
		for _, op := range hop.Ops {
			s.loss[hop.From] |= declared(op.Loss)
		}
	}

	return s
}

// declared returns the directions in which the test lets an op lose data. An op that runs the service's functions,
// such as [schema.Convert], is always marked lossy in both directions, but its upgrade must be lossless so that a
// rollback restores the original.
func declared(l schema.Loss) schema.Loss {
	if l == schema.LossUp|schema.LossDown {
		return schema.LossDown
	}

	return l
}

// typed records the Go type of version v, and checks that its shape matches the kind's.
func (s *suite) typed(v schema.Version, t reflect.Type, shape func() (schema.Shape, error)) {
	sh, err := shape()
	if err == nil {
		err = s.kind.Check(v, sh.Fingerprint())
	}

	if err != nil {
		s.errs = append(s.errs, fmt.Errorf("the values of version %d are %s: %w", v, t, err))
	}

	s.types[v] = t
}

// valid reports whether a node would accept a value of the head.
func (s *suite) valid(v any) bool {
	b, err := s.kind.Encode(v)
	if err == nil {
		_, err = s.kind.Decode(b)
	}

	return err == nil
}

// draw returns a state of version v.
func (s *suite) draw(r *rapid.T, v schema.Version) ([]byte, error) {
	if draw := s.drawn[v]; draw != nil {
		return draw(r)
	}

	b, err := s.drawn[s.head](r)
	if err != nil {
		return nil, err
	}

	return s.kind.Migrate(nil, b, s.head, v)
}

// refused reports whether a generated state should be skipped because a step returned [schema.ErrDoesNotFit],
// either while deriving it from the head or while upgrading it. Fixtures have no such exemption.
func (s *suite) refused(b []byte, v schema.Version, drawErr error) bool {
	err := drawErr
	if err == nil && v != s.head && s.drawn[v] != nil {
		_, err = s.kind.Migrate(nil, b, v, s.head)
	}

	return errors.Is(err, schema.ErrDoesNotFit)
}

// version checks the laws on the fixtures and generated states of version v.
func (s *suite) version(t *testing.T, v schema.Version) {
	t.Helper()

	files, err := s.fixtures(v)
	if err != nil {
		t.Fatal(err)
	}

	for _, f := range files {
		if err := errors.Join(s.matchesSample(f, v), s.laws(f.bytes, v)); err != nil {
			t.Fatalf("%s: %v%s", f.path, err, s.refreezeHint(v))
		}
	}

	rapid.Check(t, func(r *rapid.T) {
		for range perCheck {
			b, err := s.draw(r, v)
			if s.refused(b, v, err) {
				continue
			}

			if err == nil {
				err = s.laws(b, v)
			}

			if err != nil {
				r.Fatal(err)
			}
		}
	})
}

// refreezeHint returns a hint on replacing a fixture of the head, which may be unreleased. It returns "" for older
// versions.
func (s *suite) refreezeHint(v schema.Version) string {
	if v != s.head {
		return ""
	}

	return fmt.Sprintf("\nif version %d is not released yet, delete the file and run \"segue state freeze\"", v)
}
