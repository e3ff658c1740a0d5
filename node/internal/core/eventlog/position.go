package eventlog

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/stream"
)

// A Position identifies an event, and with it all events before it. The zero value precedes the first event of
// every log. It is part of the disk and wire formats.
type Position struct {
	Epoch  uint64
	Number uint64
}

// Cursor returns the text form of p.
func (p Position) Cursor() stream.Cursor {
	return stream.Cursor(strconv.FormatUint(p.Number, 10) + "-" + strconv.FormatUint(p.Epoch, 36))
}

// Previous returns the position just before p. It serves as the cursor of a gap where an operator has removed the
// preceding event, whose own position is no longer known.
func (p Position) Previous() Position { return Position{Epoch: p.Epoch, Number: p.Number - 1} }

// anchorBit marks an anchored position. No epoch has it.
const anchorBit = 1 << 63

// Anchored reports whether p is valid for only one generation of its process. The positions of a follower that began
// with a query's answer are, because that answer depends on the whole state and not only on the log.
func (p Position) Anchored() bool { return p.Epoch&anchorBit != 0 }

// Toggle anchors a plain position to a generation, or makes an anchored one plain. A position that is anchored with one
// generation and made plain with another belongs to no log. The generation therefore needs no field of its own in a cursor.
func (p Position) Toggle(generation uint64) Position {
	return Position{Epoch: p.Epoch ^ (generation | anchorBit), Number: p.Number}
}

// A Start says where a read begins. It is part of the wire format.
type Start struct {
	After  Position `msgpack:"a"`
	Oldest bool     `msgpack:"o"` // ignore After, and begin before the oldest retained event
	End    bool     `msgpack:"e"` // ignore After, and begin after the newest event
}

// ParseCursor returns the start that a cursor stands for.
func ParseCursor(c stream.Cursor) (Start, error) {
	if c == stream.Oldest {
		return Start{Oldest: true}, nil
	}

	left, right, _ := strings.Cut(string(c), "-")
	number, badNumber := strconv.ParseUint(left, 10, 64)

	epoch, badEpoch := strconv.ParseUint(right, 36, 64)
	if badNumber != nil || badEpoch != nil {
		return Start{}, fmt.Errorf("invalid cursor %.40q; pass the cursor of an item, or none for the oldest event: %w",
			c, segue.ErrBadRequest)
	}

	return Start{After: Position{Epoch: epoch, Number: number}}, nil
}
