package repack

import (
	"reflect"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	// The name is stored. It has the prefix of timers' periods, which does not keep a process from being passivated.
	growthNote = "period/\x00growth"

	trackedWeight = fullWeight * 3 / 4 // from here, a process has a [growth]
	// A process may vary by this fraction of [memlimit.MaxPeak] without counting as growing.
	variationFraction = 8
	// The bytes that each handler may add to an overgrown process, as when a counter gains a digit.
	handlerAllowance = 16 << 10
	// Once this many forms of a handler's message have used that up, forms that have not run yet are refused too.
	maxGrowingForms = 2
	// A form covers this many fields, which bounds the size of the note.
	maxFormFields = 6
	// A refused handler may trim by age, so it runs once more after this time for each allowance that it has used,
	// until it has added this fraction of the ceiling.
	retrialAfter    = 10 * time.Second
	retrialFraction = 32
)

// A growth records which handlers enlarge a process. It is a note of the process, so that a move or restart grants no further
// growth, and therefore a disk and wire format. Its sizes are encoded bytes, which do not depend on the capacity of slices.
type growth struct {
	Ceiling int            `msgpack:"c"`           // an oversized process is overgrown above this; 0 if it is not tracked
	Writer  string         `msgpack:"w,omitempty"` // [writerOf] the last write, if that is to be measured
	Before  int            `msgpack:"b,omitempty"` // the size before that write
	Added   map[string]int `msgpack:"a,omitempty"` // by each writer, since the process is overgrown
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

// next returns the record for a write by writer, given the full measurement before it. It may change g.Added.
func (g growth) next(writer string, s memlimit.Size, limit uint64) growth {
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

	return growth{Ceiling: g.Ceiling, Writer: writer, Before: s.Encoded, Added: g.Added}
}

// writerOf names the handler of a turn and the form of its message, which is the set of its fields that are not zero. One
// handler may add for one form and trim for another.
func writerOf(x host.Process) string {
	name := []byte(x.Message() + "\x00")

	if h := x.Kind().Handlers[x.Effect.Request.Body.Name]; h != nil {
		message, _ := codec.DecodeBody(h.Message, &x.Effect.Request.Body) // the turn reports a malformed message
		if v := reflect.Indirect(reflect.ValueOf(message)); v.Kind() == reflect.Struct {
			for i := range min(v.NumField(), maxFormFields) {
				if !v.Field(i).IsZero() {
					name = append(name, 'a'+byte(i))
				}
			}
		}
	}

	return string(name)
}

// refuses reports whether g.Writer must be expected to enlarge the process, given how long growth has been refused.
func (g growth) refuses(refused time.Duration) bool {
	if added, known := g.Added[g.Writer]; known {
		wait := retrialAfter * time.Duration(added/handlerAllowance)

		return added > handlerAllowance && (added > g.Ceiling/retrialFraction || refused < wait)
	}

	handler, _, _ := strings.Cut(g.Writer, "\x00")
	growing := 0

	for writer, added := range g.Added {
		if added > handlerAllowance && strings.HasPrefix(writer, handler+"\x00") {
			growing++
		}
	}

	return growing >= maxGrowingForms
}
