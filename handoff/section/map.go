package section

import (
	"encoding/json"
	"fmt"
	"iter"
	"reflect"

	"github.com/segue-cluster/segue/internal/wire"
)

// A Map is a map that tracks which entries changed. The zero value is empty and ready to use.
// Like a Go map it is a reference: after an assignment, both variables share the entries.
//
// Values are copied in and out. To change one, call [Map.Set] again or use [Map.Update].
type Map[K comparable, V any] struct {
	entries map[K]V
	copier  *wire.Copier // nil until a value is copied
	tracker *tracker[K]  // nil unless changes are tracked or a snapshot is active
	residue map[K][]byte // residue by key; see [Entry]
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return len(m.entries) }

// Has reports whether the map contains k.
func (m *Map[K, V]) Has(k K) bool {
	_, ok := m.entries[k]

	return ok
}

// Get returns a copy of the value for k, or the zero value and false if there is none.
func (m *Map[K, V]) Get(k K) (V, bool) {
	v, ok := m.entries[k]

	return m.own(v), ok
}

// Set stores a copy of v under k.
func (m *Map[K, V]) Set(k K, v V) { m.put(k, m.own(v)) }

// Update calls change with the value for k, or the zero value if there is none, and stores the
// result. The function must not retain the pointer. If it panics, the map is unchanged.
func (m *Map[K, V]) Update(k K, change func(v *V)) {
	v := m.own(m.entries[k])
	change(&v)
	m.put(k, m.own(v))
}

// Delete removes the entry for k, if there is one.
func (m *Map[K, V]) Delete(k K) {
	if !m.Has(k) {
		return
	}

	m.note(k)
	delete(m.entries, k)
	delete(m.residue, k)
}

// All iterates over the entries in unspecified order, copying each value. As with a Go map,
// entries may be set and deleted during the iteration.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for k, v := range m.entries {
			if !yield(k, m.own(v)) {
				return
			}
		}
	}
}

// Keys iterates over the keys in unspecified order, without copying values.
func (m *Map[K, V]) Keys() iter.Seq[K] {
	return func(yield func(K) bool) {
		for k := range m.entries {
			if !yield(k) {
				return
			}
		}
	}
}

func (m *Map[K, V]) put(k K, v V) {
	m.note(k)

	if m.entries == nil {
		m.entries = make(map[K]V)
	}

	m.entries[k] = v
}

// note records that an entry is about to change, for change tracking and for any snapshot.
func (m *Map[K, V]) note(k K) {
	if m.tracker == nil {
		return
	}

	if m.tracker.changed != nil {
		m.tracker.changed[k] = struct{}{}
	}

	if m.tracker.before != nil {
		m.tracker.before(k)
	}
}

// own returns a copy of v that shares no mutable memory with it, so that no entry can change untracked. See
// docs/internals/state.md#large-states.
func (m *Map[K, V]) own(v V) V {
	if m.copier == nil {
		m.copier = wire.CopierOf(reflect.TypeFor[V]())
	}

	if m.copier.Plain {
		return v
	}

	return deep(m.copier, v)
}

// deep returns a deep copy of v. Taking the address of v moves it to the heap, so this is separate from own, where
// values that need no deep copy would pay for that too.
func deep[V any](c *wire.Copier, v V) V {
	c.Own(&v)

	return v
}

// MarshalJSON encodes the map like a Go map.
func (m Map[K, V]) MarshalJSON() ([]byte, error) {
	b, err := json.Marshal(m.entries)
	if err != nil {
		return nil, fmt.Errorf("entries: %w", err)
	}

	return b, nil
}

// UnmarshalJSON replaces all entries with the decoded ones.
func (m *Map[K, V]) UnmarshalJSON(b []byte) error {
	var entries map[K]V
	if err := json.Unmarshal(b, &entries); err != nil {
		return fmt.Errorf("entries: %w", err)
	}

	*m = Map[K, V]{entries: entries}

	return nil
}

// Inner is for Segue's codec and runtime.
//
// Unsupported: only Segue's own packages may use it.
func (m *Map[K, V]) Inner(wire.Inside) wire.Content { return (*content[K, V])(m) }
