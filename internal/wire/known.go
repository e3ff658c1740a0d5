package wire

import "bytes"

// A Span is a range of bytes. An empty span means that the value is absent.
type Span struct{ From, To int }

// FindKnown locates the values of the map at the start of b. The map's keys must be a subsequence of keys, which
// are encoded. FindKnown sets one span for each key and returns the map's length in bytes. It returns 0 if the map
// has other keys, is malformed, or exceeds inner, the limits for its values from [Limits.Inner]. A result of 0
// does not prove the input invalid, so the caller should fall back to [SplitMap].
//
// Every value takes at least one byte, so FindKnown checks len(b) against the limits on values and elements
// instead of counting them.
//
// The optional function measure saves scanning a value whose length the caller knows. It gets the index of a key
// and the input from that key's value on, and returns the value's length, or 0 to have it scanned.
func FindKnown(b []byte, keys [][]byte, spans []Span, inner *Limits, measure func(k int, rest []byte) int) int {
	n, i, err := mapHead(b)
	if err != nil || len(b) > min(inner.Bytes, inner.Values, inner.Elements) {
		return 0
	}

	for k, key := range keys {
		spans[k] = Span{}

		if n == 0 || len(b)-i <= len(key) || !bytes.Equal(b[i:i+len(key)], key) {
			continue
		}

		i += len(key)
		size := scalarSize(b[i])

		if size == 0 && measure != nil {
			size = measure(k, b[i:])
		}

		if size == 0 {
			size, _ = scan(b[i:], inner) // 0 after an error
		}

		if size == 0 || i+size > len(b) {
			return 0
		}

		spans[k] = Span{i, i + size}
		i, n = i+size, n-1
	}

	if n > 0 {
		return 0
	}

	return i
}

// scalarSize returns the length of a value if its first byte determines it, and otherwise 0.
func scalarSize(first byte) int {
	if h := codes[first]; h.kind-kindNil <= kindString-kindNil && h.width == 0 {
		return int(h.size) + int(h.fixed)
	}

	return 0
}

// A Sequence is the msgpack header (head) of a list or map.
type Sequence struct {
	Size  int // the length of the head in bytes
	Count int // the number of elements or entries
	Map   bool
}

// ReadSequence reads the head at the start of b, and reports whether the value is a list or map.
func ReadSequence(b []byte) (Sequence, bool) {
	h, ok := readHead(b)

	return Sequence{Size: h.size, Count: h.n, Map: h.kind == kindMap}, ok && (h.kind == kindMap || h.kind == kindArray)
}

// Append appends the head in its shortest form.
func (s Sequence) Append(dst []byte) []byte {
	if s.Map {
		return appendMapHead(dst, s.Count)
	}

	return appendArrayHead(dst, s.Count)
}

// Key returns the length of the key with which b begins. It is 0 in a list, or if the key is malformed.
func (s Sequence) Key(b []byte) int {
	if !s.Map {
		return 0
	}

	size, _ := splitValue(b, 0)

	return size
}

// Next returns the length of the element or entry with which b begins, or 0 if it is malformed.
func (s Sequence) Next(b []byte) int {
	end, _ := splitValue(b, s.Key(b))

	return end
}
