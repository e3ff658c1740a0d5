package repack

import (
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
)

const (
	// This note has the prefix of timers' periods, because older versions do not passivate a process with any other unknown note.
	growthNote = "period/\x00growth"

	trackedWeight = fullWeight * 3 / 4 // from here, a process has a [growth]
	// A process may vary by this fraction of [memlimit.MaxPeak] without counting as growing.
	variationFraction = 8
	// The bytes that each handler may add to an overgrown process, as when a counter gains a digit.
	handlerAllowance = 16 << 10
)

// A growth records which handlers enlarge a process. It is a note of the process, so that a move or restart grants no further
// growth, and therefore a disk and wire format. Its sizes are encoded bytes, which do not depend on the capacity of slices.
type growth struct {
	Ceiling int            `msgpack:"c"`           // an oversized process is overgrown above this; 0 if it is not tracked
	Writer  string         `msgpack:"w,omitempty"` // the handler of the last write, if that is to be measured
	Before  int            `msgpack:"b,omitempty"` // the size before that write
	Added   map[string]int `msgpack:"a,omitempty"` // by each handler, since the process is overgrown
}

func growthOf(c *image.Content) growth {
	if b := c.Notes()[growthNote]; b != nil {
		var g growth
		if wire.UnmarshalOpen(b, &g, wire.Limits{Bytes: len(b), Depth: 4}) == nil {
			return g
		}
	}

	return growth{}
}

func (g growth) save(c *image.Content) {
	if g.Ceiling == 0 {
		c.DeleteNote(growthNote)

		return
	}

	b, _ := wire.Marshal(new(g)) // its types always encode
	c.SetNote(growthNote, b)
}

func tracked(s memlimit.Size, limit uint64) bool {
	return s.Large(limit) && weightOf(s, limit) >= trackedWeight
}

func (g growth) overgrown(s memlimit.Size, limit uint64) bool {
	return s.Oversized(limit) && s.Encoded > g.Ceiling
}

// due reports whether a process with the given sampled size must be measured in full for [growth.next].
func (g growth) due(sampled memlimit.Size, limit uint64) bool {
	return g.Writer != "" || tracked(sampled, limit) != (g.Ceiling > 0) || g.overgrown(sampled, limit)
}

// next returns the record for a write by handler, given the full measurement before it. It may change g.Added.
func (g growth) next(handler string, s memlimit.Size, limit uint64) growth {
	switch {
	case !tracked(s, limit):
		return growth{}
	case g.Ceiling == 0:
		variation := float64(memlimit.MaxPeak(limit)) / variationFraction / float64(s.Peak())
		g.Ceiling = int(float64(s.Encoded) * (1 + variation))
	case !g.overgrown(s, limit):
		return growth{Ceiling: g.Ceiling}
	case g.Writer == "":
	case g.Added == nil:
		g.Added = map[string]int{g.Writer: s.Encoded - g.Before}
	default:
		g.Added[g.Writer] += s.Encoded - g.Before
	}

	return growth{Ceiling: g.Ceiling, Writer: handler, Before: s.Encoded, Added: g.Added}
}
