// Package byaddress provides a map keyed by process address. A node has few kinds but may have millions of
// processes, so entries are grouped by kind instead of repeating its name. That saves 16 bytes in every slot, used
// or not.
//
// Like a built-in map, it is safe for concurrent reads only. As in package maps, iterations are functions: each
// package that can reach a Map through any field compiles its methods again.
package byaddress

import (
	"iter"
	"maps"

	"github.com/segue-cluster/segue"
)

// A Map holds values by kind and key. Like a built-in map, it must be non-nil before a value is set.
type Map[V any] map[string]map[string]V

// Get returns the value of a process, and whether there is one.
func (m Map[V]) Get(a segue.Address) (V, bool) {
	v, ok := m[a.Kind][a.Key]

	return v, ok
}

// Set stores the value of a process, replacing any previous value.
func (m Map[V]) Set(a segue.Address, v V) {
	keys := m[a.Kind]
	if keys == nil {
		keys = map[string]V{}
		m[a.Kind] = keys
	}

	keys[a.Key] = v
}

// Delete removes the value of a process, if there is one.
func (m Map[V]) Delete(a segue.Address) { delete(m[a.Kind], a.Key) }

// Len returns the number of values.
func (m Map[V]) Len() int {
	n := 0
	for _, keys := range m {
		n += len(keys)
	}

	return n
}

// All iterates over the entries in no particular order. Entries may be deleted during the iteration.
func All[V any](m Map[V]) iter.Seq2[segue.Address, V] {
	return func(yield func(segue.Address, V) bool) {
		for kind, keys := range m {
			for key, v := range keys {
				if !yield(segue.Address{Kind: kind, Key: key}, v) {
					return
				}
			}
		}
	}
}

// Values returns all values, in no order.
func Values[V any](m Map[V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, v := range All(m) {
			if !yield(v) {
				return
			}
		}
	}
}

// DeleteFunc removes the values for which gone returns true. If that is more than half of a kind's values, it also
// releases their memory, which a built-in map would keep.
func DeleteFunc[V any](m Map[V], gone func(segue.Address, V) bool) {
	for kind, keys := range m {
		before := len(keys)
		maps.DeleteFunc(keys, func(key string, v V) bool { return gone(segue.Address{Kind: kind, Key: key}, v) })

		switch {
		case len(keys) == 0:
			delete(m, kind)
		case len(keys) < before/2:
			m[kind] = maps.Collect(maps.All(keys))
		}
	}
}
