package paired

import (
	"encoding/binary"
	"errors"
	"slices"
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

// coarseOutcomes is the number of counts that precede the histogram up to Segue 0.5.0.
const coarseOutcomes = int(Missing)

// Coarsen returns s in the layout of Segue 0.5.0. That version does not count a request for which no route exists, and takes
// any form of response for a success.
func (s Shards) Coarsen() Shards {
	coarse := make(Shards, len(s))

	for shard, c := range s {
		if len(c) <= coarseOutcomes {
			coarse[shard] = c

			continue
		}

		coarse[shard] = slices.Concat(c[:coarseOutcomes], c[min(slower, len(c)):])
		coarse[shard][runs] -= c.count(only(Missing) | leftovers)
	}

	return coarse
}

// Refine returns counts of Segue 0.5.0 in the present layout.
func (s Shards) Refine() Shards {
	fine := slices.Clone(s)

	for shard, c := range s {
		if len(c) > coarseOutcomes {
			fine[shard] = slices.Concat(c[:coarseOutcomes], make(Counts, slower-coarseOutcomes), c[coarseOutcomes:])
		}
	}

	return fine
}

// allRoutes is the name of the entry point that [Reading.SumRoutes] adds.
const allRoutes = "/(all)"

// SumRoutes adds an entry point with the requests and rejections of all routes. Segue 0.5.0 does not count the response of
// middleware for the requested route, so only the sum shows that middleware has begun to refuse every client.
func (r Reading) SumRoutes() {
	var sum Shards

	for name, route := range r {
		if class, _ := ParseName(name); class == Route {
			sum = sum.Plus(route.Shards)
		}
	}

	for group, c := range sum {
		sum[group] = Counts{runs: c.Runs(), Rejected: c.count(only(Rejected))}
	}

	if len(sum) > 0 {
		r[allRoutes] = Runs{Shards: sum}
	}
}
