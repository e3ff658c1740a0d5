package wire

import (
	"runtime"
	"strings"
)

// The runtime cannot preempt a goroutine inside a copy, or while append clears memory. A garbage collection that
// starts meanwhile stops all other goroutines until the copy ends. For a large state, that is long enough for
// handoff connections to time out and the node's lease to expire. These functions therefore copy in small parts.

// copyStep is the most that is copied without yielding, in bytes.
const copyStep = 1 << 20

// Append is the built-in append for bytes that may be as large as a state.
func Append[T string | []byte](dst []byte, src T) []byte {
	if len(src) <= copyStep {
		return append(dst, src...)
	}

	return appendInSteps(dst, src)
}

func appendInSteps[T string | []byte](dst []byte, src T) []byte {
	for dst = Grow(dst, len(src)); len(src) > copyStep; src = src[copyStep:] {
		dst = append(dst, src[:copyStep]...)

		runtime.Gosched()
	}

	return append(dst, src...)
}

// Grow returns b with capacity for n more bytes.
func Grow(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}

	return Append(make([]byte, 0, len(b)+max(n, len(b)/4)), b)
}

// shift copies n bytes from one offset in b to another. The ranges may overlap.
func shift(b []byte, to, from, n int) {
	for ; to > from && n > copyStep; n -= copyStep { // backwards, so that no step overwrites the source of a later one
		copy(b[to+n-copyStep:], b[from+n-copyStep:from+n])
		runtime.Gosched()
	}

	Append(b[:to], b[from:from+n])
}

// Concat returns the parts joined in new memory.
func Concat(parts ...[]byte) []byte {
	size := 0
	for _, p := range parts {
		size += len(p)
	}

	out := make([]byte, 0, size)

	for _, p := range parts {
		out = Append(out, p)
		if size > copyStep {
			runtime.Gosched()
		}
	}

	return out
}

// stringOf is string(b), copied as by [Append].
func stringOf(b []byte) string {
	if len(b) <= copyStep {
		return string(b)
	}

	var s strings.Builder

	for s.Grow(len(b)); len(b) > copyStep; b = b[copyStep:] {
		s.Write(b[:copyStep])
		runtime.Gosched()
	}

	s.Write(b)

	return s.String()
}
