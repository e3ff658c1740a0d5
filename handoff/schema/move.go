package schema

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/segue-cluster/segue/internal/wire"
)

// pointer returns a pointer to a value of the head, which v is or points to.
func (c *chain) pointer(v any) (any, error) {
	head := c.at(c.head).typ

	switch r := reflect.ValueOf(v); {
	case !r.IsValid():
	case r.Type() == head:
		p := reflect.New(head)
		p.Elem().Set(r)

		return p.Interface(), nil
	case r.Kind() == reflect.Pointer && r.Type().Elem() == head && !r.IsNil():
		return v, nil
	}

	return nil, failure(ClassEncode, fmt.Errorf("got a value of type %T, want %s", v, head))
}

// encodeAs writes a value of the head, or what v points to, in version to.
func (c *chain) encodeAs(ctx *Ctx, v any, to Version) ([]byte, error) {
	v, err := c.pointer(v)
	if err != nil {
		return nil, c.start(ctx, c.head, to).place(err)
	}

	if c.division != nil && ctx != nil && ctx.Share == Entries {
		return c.division.encodeAs(ctx, v, to)
	}

	if to == c.head { // fast path without steps, the usual case outside a rollout
		b, err := c.encodeHead(ctx, v)
		if err != nil {
			return nil, c.start(ctx, to, to).place(err)
		}

		return b, nil
	}

	return c.convertHead(ctx, v, to)
}

// convertHead is encodeAs for an older version.
func (c *chain) convertHead(ctx *Ctx, v any, to Version) ([]byte, error) {
	var (
		memory []byte
		memo   *Memo
	)

	if ctx != nil {
		memory = ctx.Memory
	}

	if ctx != nil && c.trusted { // a memo reuses output without checking limits, so only ForTransfer kinds use it
		memo = ctx.Memo
	}

	s := scratches.Get().(*scratch)
	defer s.free()

	b, err := runMigration(c, ctx, c.head, to, func(m *migration) ([]byte, error) {
		m.value = v
		m.memo = memo
		m.scratch = s

		return m.carry()
	})
	if err != nil || len(b) > maxScratch { // a buffer this large does not return to the pool, so b needs no copy
		return b, err
	}

	return wire.Append(memory[:0], b), nil
}

func (c *chain) encodeHead(ctx *Ctx, v any) ([]byte, error) {
	var memory []byte
	if ctx != nil {
		memory = ctx.Memory
	}

	b, err := marshalInto(memory, v)
	// A kind from ForTransfer needs no scan: the encoder itself enforces all its limits except the size.
	if err != nil || (c.trusted && len(b) <= c.limits.Bytes) {
		return b, err
	}

	return b, scan(b, c.limits)
}

// decodeFrom reads bytes of version from as a pointer to a value of the head.
func (c *chain) decodeFrom(ctx *Ctx, b []byte, from Version) (any, error) {
	if c.division != nil && ctx != nil && ctx.Share == Entries {
		return c.division.decodeFrom(ctx, b, from)
	}

	if from == c.head {
		v, err := c.decodeHead(b, ctx != nil && ctx.Share != Everything)
		if err != nil {
			return nil, c.start(ctx, from, from).place(err)
		}

		return v, nil
	}

	return runMigration(c, ctx, from, c.head, func(m *migration) (any, error) {
		m.raw = b

		return m.load()
	})
}

func (c *chain) decodeHead(b []byte, partial bool) (any, error) {
	v := c.newHead()
	if err := unmarshal(b, v, c.limits); err != nil {
		return nil, err
	}

	if partial {
		return v, nil
	}

	return v, c.loaded(v)
}

// reads reports whether an encoding of the head is certain to decode successfully.
func (c *chain) reads(b []byte) bool {
	return c.validate == nil && c.afterLoad == nil && wire.Readable(b, c.at(c.head).typ, c.limits)
}

// Validates reports whether decoding the head runs code of the service, such as an invariant or a
// custom decoder. Two releases may then accept different values although their fingerprints are equal.
//
// Unsupported: only Segue's own packages may use it.
func Validates(s Schema) bool {
	c := s.core()

	return c.validate != nil || c.afterLoad != nil || wire.HasCustom(c.at(c.head).typ)
}

// imported is a checked state of the head, in one of two forms.
type imported struct {
	encoded []byte
	value   any
}

// importFrom is like decodeFrom, but returns the state encoded if the steps produce bytes rather than a Go value,
// and [chain.reads] confirms that those bytes will decode.
func (c *chain) importFrom(ctx *Ctx, b []byte, from Version) (imported, error) {
	if from == c.head && c.reads(b) {
		return imported{encoded: b}, nil
	}

	if from == c.head || c.division != nil {
		v, err := c.decodeFrom(ctx, b, from)

		return imported{value: v}, err
	}

	s := scratches.Get().(*scratch)
	defer s.free()

	var memory []byte
	if ctx != nil {
		memory = ctx.Memory
	}

	return runMigration(c, ctx, from, c.head, func(m *migration) (imported, error) {
		m.raw, m.scratch = b, s

		if err := m.run(); err != nil {
			return imported{}, err
		}

		if m.value == nil {
			if raw, err := m.encode(); err != nil || c.reads(raw) {
				return imported{encoded: wire.Append(memory[:0], raw)}, err
			}
		}

		v, err := m.headValue()

		return imported{value: v}, err
	})
}

// migrate takes bytes from one version to another.
func (c *chain) migrate(ctx *Ctx, b []byte, from, to Version) ([]byte, error) {
	if from == to { // fast path: most states keep their version in a rollout
		err := c.reach(to)
		if err == nil {
			err = scan(b, c.limits)
		}

		if err != nil {
			return nil, c.start(ctx, from, to).place(err)
		}

		return b, nil
	}

	return runMigration(c, ctx, from, to, func(m *migration) ([]byte, error) {
		m.raw = b

		out, err := m.carry()
		if err != nil || to != c.head {
			return out, err
		}

		_, err = c.decodeHead(out, false)

		return out, err
	})
}

// runMigration runs one conversion, with the state's residue if the caller has one. Restored residue may conflict
// with writes made since it was saved, so that the kind's invariant (see [Validate]) fails. The conversion is then
// repeated without restoring residue, because the writes take precedence.
func runMigration[T any](c *chain, ctx *Ctx, from, to Version, take func(*migration) (T, error)) (T, error) {
	m := c.start(ctx, from, to)
	defer func() { m.release() }()

	err := c.way(from, to)
	if err != nil {
		return *new(T), m.place(err)
	}

	v, err := take(m)
	if e, ok := errors.AsType[*Error](err); ok && e.Class == ClassValidate && m.restored {
		m.release()
		m = c.start(ctx, from, to)
		m.bare = true
		v, err = take(m)
	}

	if err == nil {
		err = m.leave()
	}

	if err != nil {
		return *new(T), m.place(err)
	}

	return v, nil
}

// accepts runs the invariant on a value of the head, or a pointer to one.
func (c *chain) accepts(v any) error {
	p, err := c.pointer(v)
	if err == nil {
		err = c.valid(p)
	}

	if err != nil {
		return c.placeAtHead(err)
	}

	return nil
}

// valid runs the invariant of the head on what v points to.
func (c *chain) valid(v any) error {
	if c.validate == nil {
		return nil
	}

	_, err := protect(ClassValidate, func() (struct{}, error) { return struct{}{}, c.validate(v) })

	return err
}

// way returns an error unless the chain can convert from one version to the other.
func (c *chain) way(from, to Version) error {
	for _, v := range [2]Version{from, to} {
		if err := c.reach(v); err != nil {
			return err
		}
	}

	return c.leads(from, to)
}

// reach reports an error if the chain does not have version v.
func (c *chain) reach(v Version) error {
	if c.knows(v) {
		return nil
	}

	return failure(ClassPlan, fmt.Errorf("this release supports versions %d to %d, not %d", c.oldest, c.head, v))
}

// check returns an error unless the kind supports version v, with the fingerprint f.
func (c *chain) check(v Version, f Fingerprint) error {
	err := c.reach(v)
	if err == nil {
		own := c.at(v).print
		if own == f {
			return nil
		}

		err = failure(ClassDiverged, fmt.Errorf("version %d has fingerprint %s in this release but %s in the peer", v, own, f))
	}

	return c.start(nil, v, c.head).place(err)
}
