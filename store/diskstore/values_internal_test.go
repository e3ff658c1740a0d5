package diskstore

import (
	"bytes"
	"testing"
)

func TestValuesStayIntactBeyondTheirBuffer(t *testing.T) {
	t.Parallel()

	const count, size = 12, maxValueBuffer / 8

	key, sealed := []byte("key"), make([][]byte, count)

	values := getValueBuffer(count * size)
	defer values.free()

	for i := range sealed {
		sealed[i] = values.seal(key, bytes.Repeat([]byte{byte(i)}, size))
	}

	for i := range sealed {
		if value, ok := unseal(key, sealed[i]); !ok || bytes.Count(value, []byte{byte(i)}) != size {
			t.Errorf("value %d has changed", i)
		}
	}

	if cap(values.data) >= count*size {
		t.Errorf("the buffer has grown to %d bytes", cap(values.data))
	}
}
