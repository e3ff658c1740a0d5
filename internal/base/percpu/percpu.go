// Package percpu avoids cache contention by giving each processor its own copy of a frequently written value.
//
// A memory word that two processors write in turn moves between their caches each time. Without per-processor
// copies, these transfers take 40% of the CPU time of a call within a node, and two processors are slower than
// one.
package percpu

import (
	"iter"
	"runtime"
	_ "unsafe" // for go:linkname
)

// The runtime has no public number of the current processor, but keeps these two functions for libraries
// (go.dev/issue/67401). A sync.Pool is no substitute: it forgets its entries, so two processors can end up with one copy.

//go:linkname procPin runtime.procPin
func procPin() int

//go:linkname procUnpin runtime.procUnpin
func procUnpin()

// Values are copies of a T, one for each processor.
type Values[T any] struct {
	all []padded[T]
}

// padded prevents false sharing between adjacent copies.
type padded[T any] struct {
	value T
	_     [128]byte
}

// New returns zeroed copies.
func New[T any]() *Values[T] {
	return &Values[T]{all: make([]padded[T], runtime.GOMAXPROCS(0))}
}

// Mine returns this processor's copy. Processors that are added later share it, and the caller may migrate, so T must be
// safe for concurrent use.
func (v *Values[T]) Mine() *T {
	id := procPin()

	procUnpin()

	if id >= len(v.all) {
		id %= len(v.all)
	}

	return &v.all[id].value
}

// All returns each copy.
func (v *Values[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for i := range v.all {
			if !yield(&v.all[i].value) {
				return
			}
		}
	}
}
