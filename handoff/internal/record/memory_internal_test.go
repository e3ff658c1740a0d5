package record

import (
	"slices"
	"testing"
)

func TestABufferReturnsToThePoolOfItsSize(t *testing.T) {
	t.Parallel()

	for size := 8; size <= MaxSpare; size += 1 + size/64 {
		if b := slices.Grow([]byte(nil), size); recordPool(cap(b)) != recordPool(size) {
			t.Errorf("the buffer for %d bytes has capacity %d, and returns to another pool", size, cap(b))
		}
	}
}
