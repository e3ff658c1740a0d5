package schematest

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// laws checks the conversions of the state b from version i to every version.
func (s *suite) laws(b []byte, i schema.Version) error {
	if err := s.decodes(b, i); err != nil {
		return err
	}

	for j := s.oldest; j <= s.head; j++ {
		if err := s.pair(b, i, j); err != nil {
			return err
		}
	}

	return s.makesMaps(b, i)
}

// pair checks two round trips of the state b from version i to version j.
func (s *suite) pair(b []byte, i, j schema.Version) error {
	if there, back := s.leads(i, j), s.leads(j, i); !there || !back {
		return s.checkOneWay(b, i, j, there)
	}

	trip := [][]byte{bytes.Clone(b)} // the state at versions i, j, i, j, i

	for from, to := i, j; len(trip) < 5; from, to = to, from {
		n := len(trip)
		if n > 2 && bytes.Equal(trip[n-1], trip[n-3]) {
			trip = append(trip, trip[n-2]) // same input as two conversions ago, and move has checked determinism

			continue
		}

		next, err := s.move(trip[n-1], from, to)
		if n == 1 && errors.Is(err, schema.ErrDoesNotFit) {
			return nil // a step may refuse a value, but must convert an accepted value back
		}

		if err != nil {
			return err
		}

		trip = append(trip, next)
	}

	switch {
	case s.mustBeLossless(i, j) && !bytes.Equal(trip[2], b):
		return fmt.Errorf("GetPut %d -> %d -> %d: the round trip changed the value: %s", i, j, i, difference(b, trip[2]))
	case s.mustBeLossless(j, i) && !bytes.Equal(trip[3], trip[1]):
		return fmt.Errorf("PutGet %d -> %d -> %d: the round trip changed the value: %s", j, i, j, difference(trip[1], trip[3]))
	case !bytes.Equal(trip[4], trip[2]):
		return fmt.Errorf("the second round trip %d -> %d -> %d changed more than the first: %s", i, j, i, difference(trip[2], trip[4]))
	case j == s.head:
		if err := s.checkLoadAndSave(trip[0], trip[1], trip[2], i); err != nil {
			return err
		}
	}

	return s.residue(b, trip[1], i, j)
}

// checkOneWay replaces [suite.pair] for versions that convert in only one direction. If leads is false, the conversion
// from i to j must fail as impossible.
func (s *suite) checkOneWay(b []byte, i, j schema.Version, leads bool) error {
	if leads {
		if _, err := s.move(b, i, j); !errors.Is(err, schema.ErrDoesNotFit) {
			return err
		}

		return nil
	}

	_, err := s.kind.Migrate(nil, b, i, j)
	if e, ok := errors.AsType[*schema.Error](err); !ok || e.Class != schema.ClassPlan {
		return fmt.Errorf("conversion %d -> %d is declared impossible, but succeeded or failed for another reason: %w", i, j, err)
	}

	return nil
}

// leads reports whether version i converts to j, that is, whether no one-way step or restart blocks a downgrade.
func (s *suite) leads(i, j schema.Version) bool {
	return !slices.ContainsFunc(s.kind.Manifest().Exits, func(e schema.Exit) bool { return j <= e.From && e.From < i })
}

// move converts b between two versions. It checks that the conversion is deterministic, leaves its input unchanged
// and has a valid result.
func (s *suite) move(b []byte, from, to schema.Version) ([]byte, error) {
	before := bytes.Clone(b)

	got, err := s.kind.Migrate(nil, b, from, to)
	if err != nil {
		return nil, err
	}

	got = bytes.Clone(got)

	if !bytes.Equal(b, before) {
		return nil, fmt.Errorf("%d -> %d modified its input: %s", from, to, difference(before, b))
	}

	again, err := s.kind.Migrate(nil, b, from, to)
	if err != nil {
		return nil, err
	}

	if !bytes.Equal(got, again) {
		return nil, fmt.Errorf("%d -> %d is not deterministic: %s", from, to, difference(got, again))
	}

	return got, s.decodes(got, to)
}

// decodes checks that this release can load b, a state of version v. If the version's Go type is known, decoding
// and encoding must reproduce b.
func (s *suite) decodes(b []byte, v schema.Version) error {
	value, err := s.kind.DecodeFrom(nil, b, v)
	if err != nil {
		return err
	}

	again, err := b, error(nil)

	switch t := s.types[v]; {
	case v == s.head:
		again, err = s.kind.Encode(value)
	case t != nil:
		old := reflect.New(t).Interface()
		err = wire.Unmarshal(b, old, wire.Limits{AnyText: true})
		if err == nil {
			again, err = wire.AppendState(nil, old)
		}
	}

	if err != nil {
		return fmt.Errorf("a state of version %d: %w", v, err)
	}

	if !bytes.Equal(b, again) {
		return fmt.Errorf("a state of version %d changed after decoding and encoding: %s", v, difference(b, again))
	}

	return nil
}

// checkLoadAndSave decodes b from version i into a Go value and encodes it again, as a node does. The result must
// equal the argument up when encoded in the head version, and the argument back when encoded in version i.
func (s *suite) checkLoadAndSave(b, up, back []byte, i schema.Version) error {
	own := bytes.Clone(b)

	value, err := s.kind.DecodeFrom(nil, own, i)
	if err != nil {
		return err
	}

	for k := range own {
		own[k] = 0xc1 // invalid in msgpack; exposes a value that still refers to its input
	}

	for _, way := range []struct {
		to   schema.Version
		want []byte
	}{{s.head, up}, {i, back}} {
		got, err := s.kind.EncodeAs(nil, value, way.to)
		if err != nil {
			return err
		}

		if !bytes.Equal(got, way.want) {
			return fmt.Errorf("loading version %d and saving it as %d differs from converting its bytes: %s",
				i, way.to, difference(way.want, got))
		}
	}

	return nil
}

// mustBeLossless reports whether the conversion from i to j must be lossless.
func (s *suite) mustBeLossless(i, j schema.Version) bool {
	dir := schema.Up
	if j < i {
		dir = schema.Down
	}

	for v := min(i, j); v < max(i, j); v++ {
		if s.loss[v].In(dir) {
			return false
		}
	}

	return true
}

// difference describes how two encoded states differ.
func difference(want, got []byte) string {
	a, errA := wire.SplitMap(want, nil)
	b, errB := wire.SplitMap(got, nil)

	if errA != nil || errB != nil { // not structs
		return "it is " + versus(want, got)
	}

	values := map[string][2][]byte{}

	for side, fields := range [2][]wire.Field{a, b} {
		for _, f := range fields {
			pair := values[string(f.Name)]
			pair[side] = f.Value
			values[string(f.Name)] = pair
		}
	}

	var list []string

	for _, name := range slices.Sorted(maps.Keys(values)) {
		if pair := values[name]; !bytes.Equal(pair[0], pair[1]) {
			list = append(list, name+" is "+versus(pair[0], pair[1]))
		}
	}

	return strings.Join(list, "; ")
}

// versus formats two encoded values as "got, want". A nil value is shown as missing.
func versus(want, got []byte) string {
	w, g := text(want), text(got)
	if w == g { // the values differ only in type, or beyond maxText
		w, g = fmt.Sprintf("%x", want), fmt.Sprintf("%x", got)
	}

	return g + ", want " + w
}

// maxText bounds the text of one value, in bytes.
const maxText = 200

// text formats an encoded value for an error message.
func text(b []byte) string {
	if b == nil {
		return "missing"
	}

	var v any
	if err := msgpack.Unmarshal(b, &v); err != nil {
		return fmt.Sprintf("%x", b)
	}

	s := fmt.Sprintf("%v", v)
	if x, ok := v.(string); ok {
		s = strconv.Quote(x)
	}

	if len(s) > maxText {
		s = fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(s[:maxText], ""), len(s))
	}

	return s
}
