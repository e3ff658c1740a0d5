// Package syncmap provides a [sync.Map] that is cheap to compile.
//
// A sync.Map wraps a generic hash trie, which the compiler builds again in every package that can reach the map through
// the fields of an imported type, even unexported ones. A [Map] has no field or method that names that type.
package syncmap

import (
	"sync"
	"sync/atomic"
)

// A Map behaves like a [sync.Map]. The zero value is empty, and must not be copied after its first use.
type Map struct {
	inner atomic.Value // *sync.Map; an interface with its methods would move each key to the heap
}

func inner(m *Map) *sync.Map {
	for {
		if s, ok := m.inner.Load().(*sync.Map); ok {
			return s
		}

		m.inner.CompareAndSwap(nil, new(sync.Map))
	}
}

// Load is [sync.Map.Load].
func (m *Map) Load(key any) (value any, ok bool) { return inner(m).Load(key) }

// Store is [sync.Map.Store].
func (m *Map) Store(key, value any) { inner(m).Store(key, value) }

// Swap is [sync.Map.Swap].
func (m *Map) Swap(key, value any) (previous any, loaded bool) { return inner(m).Swap(key, value) }

// LoadOrStore is [sync.Map.LoadOrStore].
func (m *Map) LoadOrStore(key, value any) (actual any, loaded bool) {
	return inner(m).LoadOrStore(key, value)
}

// LoadAndDelete is [sync.Map.LoadAndDelete].
func (m *Map) LoadAndDelete(key any) (value any, loaded bool) { return inner(m).LoadAndDelete(key) }

// CompareAndDelete is [sync.Map.CompareAndDelete].
func (m *Map) CompareAndDelete(key, old any) bool { return inner(m).CompareAndDelete(key, old) }

// Delete is [sync.Map.Delete].
func (m *Map) Delete(key any) { inner(m).Delete(key) }

// Clear is [sync.Map.Clear].
func (m *Map) Clear() { inner(m).Clear() }

// Range is [sync.Map.Range].
func (m *Map) Range(yield func(key, value any) bool) { inner(m).Range(yield) }
