package wire_test

import (
	"io"
	"testing"

	"github.com/segue-cluster/segue/internal/wire"
)

// Peek reports whether Next would block, both for buffered frames and for a partial frame.
func TestReaderPeek(t *testing.T) {
	t.Parallel()

	one := appendFrame(t, nil, wire.Fwd, make([]byte, 100))
	stream := append(append(append([]byte{}, one...), one...), one[:50]...)

	near, far := io.Pipe()
	defer near.Close()

	go func() {
		for _, b := range [][]byte{stream, one[50:]} {
			if _, err := far.Write(b); err != nil {
				return
			}
		}

		far.Close()
	}()

	r := wire.NewReader(near)
	if _, ok := r.Peek(); ok {
		t.Error("Peek() = true before anything was read")
	}

	for i, want := range []bool{true, false, false} {
		if _, p, err := r.Next(); err != nil || len(p) != 100 {
			t.Fatalf("frame %d: Next() = %d bytes, %v", i, len(p), err)
		}

		if typ, ok := r.Peek(); ok != want || (ok && typ != wire.Fwd) {
			t.Errorf("after frame %d: Peek() = %v, %v, want %v", i, typ, ok, want)
		}
	}
}
