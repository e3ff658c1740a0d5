package schema

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
)

// OneWay declares an irreversible step from version from, of Go type A, to version from+1, of
// Go type B. A rollout across it is refused before anything moves, because the old nodes could
// not mirror the new ones. The upgrade instead runs when the whole cluster restarts from saved
// state. The reason, at most [MaxReason] bytes, is shown to the operator.
//
// The function must be pure, as for [Typed].
func OneWay[A, B any](from Version, reason string, up func(*Ctx, A) (B, error)) Part {
	return Part{func(b *builder) {
		if up == nil {
			b.failStep(from, errors.New("missing upgrade function: use Restart to discard the state"))

			return
		}

		b.declare(from, reflect.TypeFor[A](), fmt.Sprintf("step %d -> %d takes", from, from+1))
		b.declare(from+1, reflect.TypeFor[B](), fmt.Sprintf("step %d -> %d returns", from, from+1))
		b.addExit(&step{from: from, note: reason, exit: VerdictOneWay, typed: &typedStep{
			older: end{reflect.TypeFor[A](), func() any { return new(A) }},
			newer: end{reflect.TypeFor[B](), func() any { return new(B) }},
			up:    erase(up),
		}})
	}}
}

// Restart declares that state cannot be converted between version from and later versions, in
// either direction. The kind's processes end, with their timers, when the whole cluster restarts
// on the later version, or in a rollout for which the operator accepts that. Any other rollout
// across it is refused. The reason, at most [MaxReason] bytes, is shown to the operator. The Go
// type of version from must be declared, with [Was] if necessary.
func Restart(from Version, reason string) Part {
	return Part{func(b *builder) { b.addExit(&step{from: from, note: reason, exit: VerdictRestart}) }}
}

// addExit adds an irreversible step.
func (b *builder) addExit(s *step) {
	switch {
	case strings.TrimSpace(s.note) == "":
		b.failStep(s.from, errors.New("missing reason: explain why the conversion is impossible"))
	case len(s.note) > MaxReason:
		b.failStep(s.from, fmt.Errorf("the reason has %d bytes, at most %d are allowed", len(s.note), MaxReason))
	default:
		b.addStep(s)
	}
}

// leads returns an error if an irreversible step blocks the conversion between two versions of the chain.
func (c *chain) leads(from, to Version) error {
	for v := min(from, to); v < max(from, to); v++ {
		s := c.stepFrom(v)

		switch {
		case s.exit == VerdictRestart:
			return failure(ClassPlan, fmt.Errorf("step %d -> %d discards the state: %s", v, v+1, s.note))
		case s.exit == VerdictOneWay && to < from:
			return failure(ClassPlan, fmt.Errorf("step %d -> %d is irreversible: %s", v, v+1, s.note))
		}
	}

	return nil
}
