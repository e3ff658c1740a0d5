package schematest

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// NilMaps declares maps that an upgrade may leave nil, because the handlers create them before they
// write. Paths have Go field names, as in "Totals" or "Items[].Tags".
func NilMaps(paths ...string) Option {
	return Option{func(s *suite) { s.mayBeNil = append(s.mayBeNil, paths...) }}
}

// makesMaps checks that no upgrade brings a nil map into a state that had none. It starts from the
// state b of version v, with its nil maps made empty.
func (s *suite) makesMaps(b []byte, v schema.Version) error {
	if !s.hasMaps || s.oldest == s.head {
		return nil
	}

	b, ok := s.withoutNilMaps(b, v)
	if !ok {
		return nil
	}

	if v != s.head {
		return s.upgradeMakesMaps(b, v, nil)
	}

	ignored := s.nilMapsOf(b, v)

	for from := s.oldest; from < s.head; from++ {
		older, err := s.kind.Migrate(nil, b, v, from)
		if err != nil { // suite.pair reports failed conversions
			continue
		}

		if err := s.upgradeMakesMaps(older, from, ignored); err != nil {
			return err
		}
	}

	return nil
}

// upgradeMakesMaps checks that upgrading b leaves no map nil. It skips the ignored paths, which are nil even
// without a step.
func (s *suite) upgradeMakesMaps(b []byte, from schema.Version, ignored []string) error {
	for _, path := range s.nilMapsOf(b, from) {
		if !slices.Contains(ignored, path) && !slices.Contains(s.mayBeNil, path) {
			return fmt.Errorf("map %s is nil after the upgrade %d -> %d, so a write to it panics (node.Init runs only for new processes): "+
				"make the step produce an empty map, in a field without omitempty, "+
				"or pass schematest.NilMaps(%[1]q) if the handlers check for nil",
				path, from, s.head)
		}
	}

	return nil
}

// withoutNilMaps returns b with its nil maps made empty. For a version below the head, it reports false if the Go
// type is unknown, or if the head can be downgraded to that version.
func (s *suite) withoutNilMaps(b []byte, v schema.Version) (_ []byte, ok bool) {
	value := s.kind.New()

	if v != s.head {
		if s.types[v] == nil || s.leads(s.head, v) { // makesMaps tests a reachable version by downgrading the head
			return nil, false
		}

		value = reflect.New(s.types[v]).Interface()
	}

	if err := wire.Unmarshal(b, value, wire.TransferLimits()); err != nil {
		return nil, false
	}

	eachNilMap(reflect.ValueOf(value), "", func(m nilMap) { m.Set(reflect.MakeMap(m.Type())) })

	b, err := wire.AppendState(nil, value)

	return b, err == nil
}

// nilMapsOf returns the paths of the nil maps that a handler would find in a state of version v.
func (s *suite) nilMapsOf(b []byte, v schema.Version) (paths []string) {
	if value, err := s.kind.DecodeFrom(nil, b, v); err == nil {
		eachNilMap(reflect.ValueOf(value), "", func(m nilMap) {
			if !m.held {
				paths = append(paths, strings.TrimPrefix(m.path, "."))
			}
		})
	}

	slices.Sort(paths)

	return slices.Compact(paths)
}

type nilMap struct {
	reflect.Value

	path string
	held bool // by a container, whose first write creates it
}

// eachNilMap visits the nil maps in the encoded fields of v, which is settable or a pointer.
func eachNilMap(v reflect.Value, path string, visit func(nilMap)) {
	switch kind := v.Kind(); {
	case !v.IsValid(), wire.CustomOf(v.Type()) != nil:
	case kind == reflect.Pointer:
		eachNilMap(v.Elem(), path, visit)
	case kind == reflect.Slice, kind == reflect.Array:
		for i := range v.Len() {
			eachNilMap(v.Index(i), path+"[]", visit)
		}
	case kind == reflect.Struct:
		eachNilMapOfStruct(v, path, visit)
	case kind == reflect.Map && v.IsNil():
		visit(nilMap{Value: v, path: path})
	case kind == reflect.Map:
		for _, key := range v.MapKeys() {
			entry := reflect.New(v.Type().Elem()).Elem()
			entry.Set(v.MapIndex(key))
			eachNilMap(entry, path+"[]", visit)
			v.SetMapIndex(key, entry)
		}
	}
}

func eachNilMapOfStruct(v reflect.Value, path string, visit func(nilMap)) {
	if entries, ok := wire.HeldIn(v); ok && entries.IsNil() {
		visit(nilMap{Value: entries, path: path, held: true})
	} else if ok {
		eachNilMap(entries, path, visit)
	}

	for f, field := range v.Fields() {
		if (f.IsExported() || (f.Anonymous && field.Kind() == reflect.Struct)) && f.Tag.Get("msgpack") != "-" {
			eachNilMap(field, path+"."+f.Name, visit)
		}
	}
}
