package schema

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// A Ctx is a step's only input besides the state. A step must not use the clock, randomness or
// I/O: it may run again on another machine and must produce the same result.
type Ctx struct {
	// Kind is the name of the schema. Set by the package.
	Kind string
	// Process is the key of the process, set by the caller, "" if unknown.
	Process string
	// From and To are the versions of the whole conversion. Set by the package.
	From, To Version
	// Time is the time of the rollout, set by the caller, or zero if unknown. It is the same
	// for every process and its rehearsal.
	Time time.Time
	// Residue is the state's residue, set by the caller. A [Mover] restores what the new
	// version can represent, saves what it cannot, and replaces *Residue on success. If it is
	// nil, as for messages, lossy steps discard data. Steps cannot see it.
	Residue *Residue
	// Share is set by the caller for a state that is sent in chunks.
	Share Share
	// Memory is an optional buffer that EncodeAs and Import overwrite and use for their result,
	// if it is large enough.
	Memory []byte
	// Memo is optional, and lets EncodeAs reuse its previous conversion of the same state.
	//
	// Unsupported: only Segue's own packages may use it.
	Memo *Memo
}

// A Share says which part of a state is being converted, since the entries of containers can be sent separately,
// in chunks. The check set with [Validate] does not run on a partial state: call [Codec.Valid] on the whole.
type Share uint8

// The shares.
const (
	Everything Share = iota
	Ordinary         // all fields, with few or no entries in the containers
	Entries          // some entries of the containers, and nothing else
)

// A Part is an argument of [Define]: a step, an old type, an invariant or limits.
type Part struct{ apply func(b *builder) }

// Lens converts between versions from and from+1 with ops on encoded fields. An upgrade
// applies them in order, and a downgrade in reverse. The note describes the change and must
// not be empty.
//
// Both versions must be structs. The shape of version from is derived from the ops, unless
// [Was] or a typed step declares it.
func Lens(from Version, note string, ops ...Op) Part {
	ops = slices.Clone(ops)

	return Part{func(b *builder) {
		if i := slices.Index(ops, nil); i >= 0 {
			b.failStep(from, fmt.Errorf("op %d is nil", i+1))

			return
		}

		b.addStep(&step{from: from, note: note, ops: ops})
	}}
}

// Typed converts between version from, of Go type A, and version from+1, of Go type B, with
// two functions. The note describes the change and must not be empty.
//
// The functions must be pure and must not modify their argument, but the result may share
// memory with it. If one returns an error, the process stays on its node.
func Typed[A, B any](
	from Version, note string, up func(*Ctx, A) (B, error), down func(*Ctx, B) (A, error),
) Part {
	return Part{func(b *builder) {
		if up == nil || down == nil {
			b.failStep(from, errBothWays)

			return
		}

		b.declare(from, reflect.TypeFor[A](), fmt.Sprintf("step %d -> %d takes", from, from+1))
		b.declare(from+1, reflect.TypeFor[B](), fmt.Sprintf("step %d -> %d returns", from, from+1))

		_, exact := any(new(A)).(wire.OwnResidue)
		b.addStep(&step{from: from, note: note, typed: typedOf(up, down), exact: exact})
	}}
}

func typedOf[A, B any](up func(*Ctx, A) (B, error), down func(*Ctx, B) (A, error)) *typedStep {
	return &typedStep{
		older: end{reflect.TypeFor[A](), func() any { return new(A) }},
		newer: end{reflect.TypeFor[B](), func() any { return new(B) }},
		up:    erase(up),
		down:  erase(down),
	}
}

// erase wraps one function of a typed step so that it takes and returns pointers as any.
func erase[A, B any](fn func(*Ctx, A) (B, error)) func(*Ctx, any) (any, error) {
	return func(c *Ctx, v any) (any, error) {
		a, ok := v.(*A)
		if !ok {
			return nil, failure(ClassTransform, fmt.Errorf("the step takes %s, got %T", reflect.TypeFor[A](), v))
		}

		return protect(ClassTransform, func() (any, error) {
			b, err := fn(c, *a)

			return &b, err
		})
	}
}

// Was declares the Go type of an old version. [Define] then checks that the adjacent lens
// steps account for every change of shape. Typed steps declare their own types.
func Was[T any](v Version) Part {
	return Part{func(b *builder) {
		b.was = append(b.was, v)
		b.declare(v, reflect.TypeFor[T](), fmt.Sprintf("Was(%d) declares", v))
	}}
}

// Validate sets the head's invariant. It runs on every decoded value of the head, converted or
// not, and on a process's state after each write. It must not modify its argument. An error rejects the state.
func Validate[T any](check func(T) error) Part {
	return Part{func(b *builder) {
		switch {
		case check == nil:
			b.fail("Validate has a nil function")
		case b.validate != nil:
			b.fail("Validate is declared twice: combine the functions")
		case reflect.TypeFor[T]() != b.headType:
			b.fail("Validate takes %s, but the current type is %s", reflect.TypeFor[T](), b.headType)
		default:
			b.validate = func(v any) error {
				t, ok := v.(*T)
				if !ok {
					return fmt.Errorf("the invariant takes %s, got %T", reflect.TypeFor[T](), v)
				}

				return check(*t)
			}
		}
	}}
}

// WithLimits replaces the default limits. Lowering them in a later release can strand
// processes that exceed them.
func WithLimits(l Limits) Part {
	return Part{func(b *builder) {
		if err := l.validate(); err != nil {
			b.errs = append(b.errs, fmt.Errorf("kind %q: %w", b.name, err))
		}

		b.limits = l
	}}
}
