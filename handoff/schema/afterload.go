package schema

import (
	"cmp"
	"fmt"
	"reflect"

	"github.com/segue-cluster/segue/internal/wire"
)

// AfterLoad sets a hook that rebuilds what is not encoded: indexes and back pointers in fields
// tagged `msgpack:"-"`, shared pointers, and maps that omitempty left nil. It runs on every
// decoded value of the head, before [Validate]. That includes the copies that check a write or a
// rehearsal, so it must have no side effects and leave the encoded content as it is. An error refuses the state.
func AfterLoad[T any](rebuild func(*T) error) Part {
	return Part{func(b *builder) {
		switch {
		case rebuild == nil:
			b.fail("AfterLoad has a nil function")
		case b.afterLoad != nil:
			b.fail("AfterLoad is declared twice: combine the functions")
		case reflect.TypeFor[T]() != b.headType:
			b.fail("AfterLoad takes *%s, but the current type is %s", reflect.TypeFor[T](), b.headType)
		default:
			b.afterLoad = func(v any) error {
				t, ok := v.(*T)
				if !ok {
					return fmt.Errorf("AfterLoad takes %T, got %T", t, v)
				}

				return rebuild(t)
			}
		}
	}}
}

// Rebuild runs the [AfterLoad] hook on the value that v points to. Decoding runs the hook itself, except on the
// parts of a state that is sent in chunks (see [Share]): call Rebuild once the parts are assembled.
//
// Unsupported: only Segue's own packages may use it.
func Rebuild(s Schema, v any) error {
	if err := s.core().rebuild(v); err != nil {
		return s.core().placeAtHead(err)
	}

	return nil
}

func (c *chain) rebuild(v any) error {
	if c.afterLoad == nil {
		return nil
	}

	_, err := protect(ClassValidate, func() (struct{}, error) { return struct{}{}, c.afterLoad(v) })

	return err
}

// loaded completes and validates a decoded value of the head.
func (c *chain) loaded(v any) error {
	if err := c.rebuild(v); err != nil {
		return err
	}

	return c.valid(v)
}

// Reloads returns an error if the encoding b of a whole state v would fail to decode, in the [AfterLoad] hook or in the invariant,
// or if [Survives] finds a difference. It decodes b only if there is a hook, or if a part of v may not survive.
//
// Unsupported: only Segue's own packages may use it.
func Reloads(s Schema, v any, b []byte) error {
	if s.core().afterLoad == nil {
		return cmp.Or(Survives(s, v, b, Everything), s.Valid(v))
	}

	decoded, err := s.Decode(b)
	if err != nil || wire.Exact(v) || wire.Compare(v, decoded) == nil {
		return err
	}

	return Survives(s, v, b, Everything) // it also accepts a copy that was equal before the hook
}

// Survives checks that a value of the head equals what its encoding b decodes to, after the [AfterLoad] hook. The
// error is of [ClassChanged] and names the field if shared pointers would become copies, an empty map would become
// nil, or a codec would return another value. The share says whether v is a whole state or only a part of a state
// that is sent in chunks.
//
// Unsupported: only Segue's own packages may use it.
func Survives(s Schema, v any, b []byte, share Share) error {
	if err := s.core().survives(v, b, share); err != nil {
		return s.core().placeAtHead(err)
	}

	return nil
}

func (c *chain) survives(v any, b []byte, share Share) error {
	v, err := c.pointer(v)
	if err != nil || wire.Exact(v) {
		return err
	}

	decoded, err := c.decodeHead(b, true)
	if err != nil || wire.Compare(v, decoded) == nil {
		return err
	}

	switch err := c.rebuild(decoded); {
	case err == nil:
	case share == Everything:
		return err
	default:
		return nil // v is partial, so the hook may have failed only because container entries are missing
	}

	if err := wire.Compare(v, decoded); err != nil {
		return classify(err)
	}

	return nil
}
