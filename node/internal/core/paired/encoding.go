package paired

import (
	"encoding/binary"
	"errors"
)

var errMalformed = errors.New("malformed counts of runs")

// Pack encodes s, whose counts must be integers. Each shard has a length and that many counts, all as unsigned
// varints.
func (s Shards) Pack() []byte {
	b := make([]byte, 0, len(s)*(slower+edges)/2)

	for _, c := range s {
		b = binary.AppendUvarint(b, uint64(len(c)))
		for _, n := range c {
			b = binary.AppendUvarint(b, uint64(n))
		}
	}

	return b
}

// Unpack decodes the result of [Shards.Pack].
func Unpack(b []byte) (Shards, error) {
	s := make(Shards, 0, min(len(b), usualShards))
	free := make(Counts, len(b)) // each count takes at least a byte

	for len(b) > 0 {
		length := int(b[0])
		if length > slower+edges || length >= len(b) || len(s) == MaxShards {
			return nil, errMalformed
		}

		c := free[:length:length]
		free, b = free[length:], b[1:]

		for i := range c {
			n, width := binary.Uvarint(b)
			if width <= 0 {
				return nil, errMalformed
			}

			c[i], b = float64(n), b[width:]
		}

		s = append(s, c)
	}

	return s, nil
}
