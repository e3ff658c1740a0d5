package seguemap

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
)

// A packed value is stored and sent as: the fingerprint of its version, the big-endian 32-bit
// length of its encoding, the encoding, and its residue. It is empty if there is no value.
//
// A node keeps residue for process states, but not for messages and replies. A map's values are also converted
// inside messages and replies, so each value carries its own residue. The four parts share one field because a
// node restores residue field by field, and could otherwise combine parts that do not belong together.
type packed []byte

const (
	fingerprintSize = len(schema.Fingerprint{})
	headerSize      = fingerprintSize + 4

	anyFutureVersion schema.Version = math.MaxUint32

	stepNote = "Convert the map's value." // stored in lock files
)

var errTruncated = errors.New("the stored value is truncated")

// A codec converts packed values between schema versions. A state or message that contains a packed value has the
// same schema version as the value.
type codec struct {
	values   schema.Schema
	manifest schema.Manifest
}

func (c *codec) pack(v schema.Version, data []byte, residue schema.Residue) packed {
	fingerprint := c.manifest.Fingerprints[v-c.manifest.Oldest]

	return slices.Concat(fingerprint[:], binary.BigEndian.AppendUint32(nil, uint32(len(data))), data, []byte(residue))
}

func (c *codec) unpack(v schema.Version, p packed) ([]byte, schema.Residue, error) {
	if len(p) < headerSize {
		return nil, nil, errTruncated
	}

	size, rest := binary.BigEndian.Uint32(p[fingerprintSize:]), p[headerSize:]
	if uint64(size) > uint64(len(rest)) {
		return nil, nil, errTruncated
	}

	return rest[:size], schema.Residue(rest[size:]), c.values.Check(v, schema.Fingerprint(p))
}

// check rejects a value from a release that changed the type without raising its version.
func (c *codec) check(p packed) (err error) {
	if len(p) > 0 {
		_, _, err = c.unpack(c.values.Head(), p)
	}

	return err
}

func (c *codec) migrate(p packed, from, to schema.Version) (packed, error) {
	if !c.recognizes(p) {
		return p, nil
	}

	data, residue, err := c.unpack(from, p)
	if err != nil {
		return nil, err
	}

	// The context has no process key or time. Neither is available when a message is converted, and a value must
	// convert the same way in a message as in a state.
	data, err = c.values.Migrate(&schema.Ctx{Residue: &residue}, data, from, to)
	if err != nil {
		return nil, err
	}

	return c.pack(to, data, residue), nil
}

// recognizes reports whether p has the fingerprint of a known version. Reads and writes reject other bytes, but
// migrate and validate let them pass for the sake of "segue state capture". That command redacts a state by
// scrambling its fields, and would keep the real value if the scrambled one failed to convert or validate.
func (c *codec) recognizes(p packed) bool {
	return len(p) >= fingerprintSize && slices.Contains(c.manifest.Fingerprints, schema.Fingerprint(p))
}

// validate lets rehearsals and handoffs check the value's invariant, which the user declares with
// [schema.Validate].
func (c *codec) validate(e entry) error {
	if !c.recognizes(e.Value) {
		return nil
	}

	data, _, err := c.unpack(c.values.Head(), e.Value)
	if err == nil && !c.values.Reads(data) {
		_, err = c.values.Decode(data)
	}

	return err
}

// stateSteps returns the schema parts of [entry], the process state that wraps a value: its validation, and a step
// for each step of the value's schema.
func (c *codec) stateSteps() []schema.Part {
	parts := []schema.Part{schema.Validate(c.validate)}

	for _, r := range schema.History(c.values)[1:] {
		from := r.Step.From
		part := step(c, entryValue, from)

		if r.Exit == schema.VerdictOneWay {
			part = schema.OneWay(from, r.Step.Note, converter(c, entryValue, from, from+1))
		}

		if r.Exit == schema.VerdictRestart {
			part = schema.Restart(from, r.Step.Note)
		}

		parts = append(parts, schema.Was[entry](from), part)
	}

	return parts
}

// messageSteps returns the steps of a message or reply that contains a value. They start at version 1 even if the
// value's oldest steps were dropped, because a message's version is derived from its number of steps and must
// equal the value's.
func messageSteps[T any](c *codec, value func(*T) *packed) []schema.Part {
	var parts []schema.Part
	for from := schema.Version(1); from < c.values.Head(); from++ {
		parts = append(parts, step(c, value, from))
	}

	return parts
}

func step[T any](c *codec, value func(*T) *packed, from schema.Version) schema.Part {
	return schema.Typed(from, stepNote, converter(c, value, from, from+1), converter(c, value, from+1, from))
}

func converter[T any](c *codec, value func(*T) *packed, from, to schema.Version) func(*schema.Ctx, T) (T, error) {
	return func(_ *schema.Ctx, holder T) (T, error) {
		p, err := c.migrate(*value(&holder), from, to)
		*value(&holder) = p

		return holder, err
	}
}

// rejected wraps the error of a value that cannot be stored in [segue.ErrTooLarge] or [segue.ErrBadRequest].
func rejected(err error) error {
	if e, ok := errors.AsType[*schema.Error](err); ok && e.Class == schema.ClassLimit {
		return fmt.Errorf("%w: %w", segue.ErrTooLarge, err)
	}

	return fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
}
