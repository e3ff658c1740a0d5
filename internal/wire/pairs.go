package wire

import (
	"bytes"
	"slices"
)

// SplitPairs splits the encoded map b into its entries without decoding them. Unlike [SplitMap] it accepts keys
// that are not strings: Field.Name is the encoded key. The entries are in the order in which [Marshal] writes
// them, whatever the order in b was.
func SplitPairs(b []byte) ([]Field, error) {
	n, i, err := mapHead(b)
	if err != nil {
		return nil, err
	}

	fs := make([]Field, n)

	for k := range fs {
		mid, err := splitValue(b, i)
		if err != nil {
			return nil, err
		}

		end, err := splitValue(b, mid)
		if err != nil {
			return nil, err
		}

		fs[k] = Field{Name: b[i:mid:mid], Value: b[mid:end:end]}
		i = end
	}

	if i != len(b) {
		return nil, refuse(Trailing, i, "%d bytes after the map", len(b)-i)
	}

	if !slices.IsSortedFunc(fs, comparePairs) {
		slices.SortFunc(fs, comparePairs)
	}

	for k := 1; k < len(fs); k++ {
		if bytes.Equal(fs[k-1].Name, fs[k].Name) {
			return nil, refuse(Duplicate, 0, "two entries of the map have the same key")
		}
	}

	return fs, nil
}

// JoinPairs appends to dst the map of the entries fs, which it puts into the
// order of [Marshal]. Names are encoded keys, and must differ.
func JoinPairs(dst []byte, fs []Field) []byte {
	slices.SortFunc(fs, comparePairs)

	dst = appendMapHead(dst, len(fs))
	for _, f := range fs {
		dst = Append(Append(dst, f.Name), f.Value)
	}

	return dst
}

func comparePairs(x, y Field) int { return bytes.Compare(x.Name, y.Name) }
