package wire

import (
	"bytes"
	"cmp"
	"math"
	"slices"
)

// A Field is one entry of a map whose value has not been decoded.
type Field struct {
	// Name is the key, without its msgpack header (head).
	Name []byte
	// Value is one encoded value.
	Value []byte
}

// SplitMap appends the entries of the map in b to dst, in input order. Names and values alias b. It makes the
// checks of [Scan] without size limits, and requires a map with distinct string keys. On failure it returns dst
// unchanged and an *[Error].
//
// It does not allocate if dst has enough capacity and the keys are sorted as by [Marshal] or [SortFields].
func SplitMap(b []byte, dst []Field) ([]Field, error) {
	n, i, err := mapHead(b)
	if err != nil {
		return dst, err
	}

	fs := slices.Grow(dst, n)

	for range n {
		f, next, err := splitEntry(b, i)
		if err != nil {
			return dst, err
		}

		fs = append(fs, f)
		i = next
	}

	if i != len(b) {
		return dst, refuse(Trailing, i, "%d bytes after the map", len(b)-i)
	}

	if dup := duplicate(fs[len(dst):]); dup {
		return dst, refuse(Duplicate, 0, "two entries of the map have the same key")
	}

	return fs, nil
}

// mapHead reads the head of the map in b, and returns the number of entries and the offset of the first.
func mapHead(b []byte) (n, start int, err error) {
	h, ok := readHead(b)

	switch {
	case !ok:
		return 0, 0, badHead(b, 0)
	case h.kind != kindMap:
		return 0, 0, refuse(Type, 0, "found %v, want a map", h.kind)
	case h.n > (len(b)-h.size)/2:
		return 0, 0, refuse(Truncated, 0, "a map of %d entries in %d bytes", h.n, len(b)-h.size)
	}

	return h.n, h.size, nil
}

// splitEntry reads the entry at i and returns where it ends.
func splitEntry(b []byte, i int) (Field, int, error) {
	h, ok := readHead(b[i:])

	switch {
	case !ok:
		return Field{}, 0, badHead(b, i)
	case h.kind != kindString:
		return Field{}, 0, refuse(Type, i, "found %v, want a string as key", h.kind)
	case h.n > len(b)-i-h.size:
		return Field{}, 0, refuse(Truncated, i, "a key of %d bytes, %d are left", h.n, len(b)-i-h.size)
	}

	start := i + h.size
	end := start + h.n

	next, err := splitValue(b, end)
	if err != nil {
		return Field{}, 0, err
	}

	return Field{Name: b[start:end:end], Value: b[end:next:next]}, next, nil
}

// splitValue returns where the value at i ends.
func splitValue(b []byte, i int) (int, error) {
	if i < len(b) { // fast path for scalars whose first byte determines their size
		h := codes[b[i]]
		if end := i + int(h.size) + int(h.fixed); h.kind-kindNil <= kindString-kindNil && h.width == 0 && end <= len(b) {
			return end, nil
		}
	}

	l := Limits{
		Depth: MaxStateDepth - 1, Elements: math.MaxInt32, Values: math.MaxInt, Key: math.MaxInt, AnyText: true,
	}

	n, err := scan(b[i:], &l)
	if err != nil {
		if e, ok := err.(*Error); ok { //nolint:errorlint // scan never wraps its errors
			e.Offset += int64(i)
		}

		return 0, err
	}

	return i + n, nil
}

// AppendMapHead appends the header of a map with n entries. The caller must append the encoded keys and values.
func AppendMapHead(dst []byte, n int) []byte { return appendMapHead(dst, n) }

// AppendKey appends the name of a field as it is encoded.
func AppendKey(dst []byte, name string) []byte { return appendString(dst, name) }

// SplitList returns the elements of the list in b, as subslices of b. It makes the checks of [Scan] without size
// limits, and requires a list. The error is an *[Error].
func SplitList(b []byte) ([][]byte, error) {
	h, ok := readHead(b)

	switch {
	case !ok:
		return nil, badHead(b, 0)
	case h.kind != kindArray:
		return nil, refuse(Type, 0, "found %v, want a list", h.kind)
	case h.n > len(b)-h.size:
		return nil, refuse(Truncated, 0, "a list of %d elements in %d bytes", h.n, len(b)-h.size)
	}

	values := make([][]byte, h.n)
	i := h.size

	for k := range values {
		next, err := splitValue(b, i)
		if err != nil {
			return nil, err
		}

		values[k] = b[i:next:next]
		i = next
	}

	if i != len(b) {
		return nil, refuse(Trailing, i, "%d bytes after the list", len(b)-i)
	}

	return values, nil
}

// JoinList appends to dst the list that consists of values, each of which must
// be one well-formed value.
func JoinList(dst []byte, values [][]byte) []byte {
	dst = appendArrayHead(dst, len(values))
	for _, v := range values {
		dst = Append(dst, v)
	}

	return dst
}

// duplicate reports whether two of fs have the same name.
func duplicate(fs []Field) bool {
	ascending := true

	for i := 1; i < len(fs) && ascending; i++ {
		ascending = compareFields(fs[i-1], fs[i]) < 0
	}

	if ascending {
		return false
	}

	sorted := slices.Clone(fs)
	SortFields(sorted)

	for i := 1; i < len(sorted); i++ {
		if bytes.Equal(sorted[i-1].Name, sorted[i].Name) {
			return true
		}
	}

	return false
}

// compareFields orders names as their encodings compare: the
// shorter first.
func compareFields(x, y Field) int {
	return cmp.Or(cmp.Compare(len(x.Name), len(y.Name)), bytes.Compare(x.Name, y.Name))
}

// SortFields puts fs into the order in which [Marshal] writes
// the entries of a map: the shorter name first, names of equal length by bytes.
func SortFields(fs []Field) { slices.SortFunc(fs, compareFields) }

// JoinMap appends to dst the map that consists of fs, in their order. Each
// value must be one well-formed value, and the names must differ.
func JoinMap(dst []byte, fs []Field) []byte {
	dst = appendMapHead(dst, len(fs))

	for _, f := range fs {
		dst = appendString(dst, f.Name)
		dst = Append(dst, f.Value)
	}

	return dst
}
