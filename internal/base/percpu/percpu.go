// Package percpu avoids cache contention by giving each processor its own copy of a frequently written value.
//
// A memory word that two processors write in turn moves between their caches each time. Without per-processor
// copies, these transfers take 40% of the CPU time of a call within a node, and two processors are slower than
// one.
package percpu

import (
	"iter"
	"runtime"
	"sync"
	"sync/atomic"
)

// Values are copies of a T, each of which is used by one processor for most of the time.
type Values[T any] struct {
	all  []padded[T]
	next atomic.Uint32 // selects the copy for the next processor that has none
	own  sync.Pool     // holds each processor's *T, since a Pool caches per processor
}

// padded prevents false sharing between adjacent copies.
type padded[T any] struct {
	value T
	_     [128]byte
}

// New returns zeroed copies, two for each processor. The sync.Pool may forget an idle processor's copy, and Mine
// then assigns it the next one in turn. The spare copies make it unlikely that another processor is using that
// one.
func New[T any]() *Values[T] {
	return &Values[T]{all: make([]padded[T], 2*runtime.GOMAXPROCS(0))}
}

// Mine returns this processor's copy. Other processors may share it, and the caller may migrate, so T must be safe
// for concurrent use.
func (v *Values[T]) Mine() *T {
	t, ok := v.own.Get().(*T)
	if !ok {
		t = &v.all[int(v.next.Add(1))%len(v.all)].value
	}

	v.own.Put(t)

	return t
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
