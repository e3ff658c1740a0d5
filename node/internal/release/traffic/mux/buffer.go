package mux

import "sync"

const (
	// HeaderSize is the number of bytes that a sender must leave free in front of a message.
	HeaderSize = 9
	// FullFrame is the size of a header and a message that fill four TLS records.
	FullFrame = 64 << 10

	sizeStep = 4 << 10
)

var pools [FullFrame/sizeStep + 1]sync.Pool // by capacity, in steps

// A Buffer is reusable memory.
type Buffer struct{ Bytes []byte }

// Alloc returns a buffer of the given length, with undefined content.
func Alloc(size int) *Buffer {
	class := max(size-1, 0) / sizeStep
	if class >= len(pools) {
		return &Buffer{make([]byte, size)}
	}

	b, ok := pools[class].Get().(*Buffer)
	if !ok {
		b = &Buffer{make([]byte, (class+1)*sizeStep)}
	}

	b.Bytes = b.Bytes[:size]

	return b
}

// Free allows b to be reused.
func (b *Buffer) Free() {
	if class := cap(b.Bytes)/sizeStep - 1; class < len(pools) {
		pools[class].Put(b)
	}
}
