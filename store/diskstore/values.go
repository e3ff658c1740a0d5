package diskstore

import (
	"slices"
	"sync"
)

// maxValueBuffer limits the bytes of a [valueBuffer]. Further values are allocated singly.
const maxValueBuffer = 8 << 20

// A valueBuffer holds the values of one transaction, to which bbolt refers until that transaction has ended. Later
// transactions reuse it, so that an import leaves less garbage.
type valueBuffer struct{ data []byte }

var valueBuffers = sync.Pool{New: func() any { return new(valueBuffer) }}

// getValueBuffer returns an empty buffer for values of about the given total size.
func getValueBuffer(size int) *valueBuffer {
	b := valueBuffers.Get().(*valueBuffer)
	b.data = slices.Grow(b.data[:0], min(size, maxValueBuffer))

	return b
}

// seal returns a value with its checksums. The result is valid until [valueBuffer.free].
func (b *valueBuffer) seal(key, value []byte) []byte {
	start, size := len(b.data), sealSize+len(value)
	if start+size > cap(b.data) {
		return appendSealed(make([]byte, 0, size), key, value)
	}

	b.data = appendSealed(b.data, key, value)

	return b.data[start:]
}

func (b *valueBuffer) free() { valueBuffers.Put(b) }
