package schema

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// Shortcut converts directly between version from, of Go type A, and a later version, of Go
// type B. Use it to speed up messages that are converted on every call. Its result must equal
// that of the steps that it skips, which package schematest checks. A state with a [Residue]
// always takes every step.
//
// The functions have the same requirements as those of [Typed].
func Shortcut[A, B any](from, to Version, up func(*Ctx, A) (B, error), down func(*Ctx, B) (A, error)) Part {
	return Part{func(b *builder) {
		switch {
		case up == nil || down == nil:
			b.failShortcut(from, to, errBothWays)
		case to < from || to-from < 2:
			b.failShortcut(from, to, errors.New("it skips no version: declare it as a step"))
		case slices.ContainsFunc(b.shortcuts, func(s *shortcut) bool { return s.from == from && s.to == to }):
			b.failShortcut(from, to, errors.New("declared twice"))
		default:
			b.declare(from, reflect.TypeFor[A](), fmt.Sprintf("shortcut %d -> %d takes", from, to))
			b.declare(to, reflect.TypeFor[B](), fmt.Sprintf("shortcut %d -> %d returns", from, to))
			b.shortcuts = append(b.shortcuts, &shortcut{from, to, typedOf(up, down)})
		}
	}}
}

// A shortcut leads over several steps at once.
type shortcut struct {
	from, to Version
	typed    *typedStep
}

// end returns where the shortcut leads in direction d.
func (s *shortcut) end(d Direction) Version {
	if d == Up {
		return s.to
	}

	return s.from
}

func (b *builder) failShortcut(from, to Version, err error) {
	b.errs = append(b.errs, fmt.Errorf("kind %q: shortcut %d -> %d: %w", b.name, from, to, err))
}

// shortcut returns the longest shortcut that applies at the current version, or nil.
func (m *migration) shortcut(dir Direction) *shortcut {
	var best *shortcut

	if m.residue != nil {
		return best
	}

	for _, s := range m.chain.shortcuts {
		onTheWay := s.end(dir.reverse()) == m.at && s.from >= min(m.at, m.to) && s.to <= max(m.at, m.to)
		if onTheWay && (best == nil || s.to-s.from > best.to-best.from) {
			best = s
		}
	}

	return best
}
