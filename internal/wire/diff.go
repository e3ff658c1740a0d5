package wire

import "bytes"

// anchorSize is the length of an anchor: a run of the new buffer that [Diff] searches for in the old one. It is
// longer than the field names that repeat in an encoded list of structs, which would match the wrong element.
const anchorSize = 48

// A Match is a run of bytes that two buffers share.
type Match struct{ Old, New, Len int }

// Diff appends to dst the runs that next shares with old. The runs have ascending offsets in both buffers and do
// not overlap. Diff takes linear time, and may miss short runs.
func Diff(dst []Match, old, next []byte) []Match {
	m := Match{Len: commonPrefix(old, next)}

	for {
		if m.Len > 0 {
			dst = append(dst, m)
		}

		i, j := m.Old+m.Len, m.New+m.Len

		m = firstMatch(old[i:], next[j:])
		if m.Len == 0 {
			return dst
		}

		m.Old, m.New = m.Old+i, m.New+j
	}
}

// firstMatch returns an early match of two buffers whose beginnings differ. It takes anchors from next at doubling
// offsets, and searches for each in a prefix of old that grows with the offset.
func firstMatch(old, next []byte) Match {
	const firstSkip, windowRatio = 8, 4

	for skip := firstSkip; len(next) >= anchorSize; skip *= 2 {
		j := min(skip, len(next)-anchorSize)
		anchor := next[j : j+anchorSize]
		i := j
		last := j < skip

		switch {
		case j <= len(old) && bytes.HasPrefix(old[j:], anchor): // the anchor is at the same offset in old
		case last:
			i = bytes.LastIndex(old, anchor)
		default:
			i = bytes.Index(old[:min(len(old), windowRatio*skip+anchorSize)], anchor)
		}

		if i >= 0 {
			before := commonSuffix(old[:i], next[:j])

			return Match{i - before, j - before, before + commonPrefix(old[i:], next[j:])}
		}

		if last {
			break
		}
	}

	return Match{}
}

// compareSteps are the sizes of the blocks in which buffers are compared.
var compareSteps = [...]int{4096, 256, 16, 1}

func commonPrefix(a, b []byte) (n int) {
	for _, step := range compareSteps {
		for n+step <= min(len(a), len(b)) && bytes.Equal(a[n:n+step], b[n:n+step]) {
			n += step
		}
	}

	return n
}

func commonSuffix(a, b []byte) (n int) {
	for _, step := range compareSteps {
		for n+step <= min(len(a), len(b)) && bytes.Equal(a[len(a)-n-step:len(a)-n], b[len(b)-n-step:len(b)-n]) {
			n += step
		}
	}

	return n
}
