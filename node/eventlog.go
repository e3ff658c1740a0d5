package node

import (
	"iter"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
)

// An EventLog holds the retained events of a [Stream]. It is a direct field of the state, and so is moved,
// mirrored, stored and converted with it. The zero value is empty. Assigning it to a log that has events discards
// them, and followers receive a stream.Reset item.
type EventLog[E any] struct{ log eventlog.Log[E] }

// Len returns the number of events.
func (l *EventLog[E]) Len() int { return l.log.Len() }

// All yields copies of the events, oldest first.
func (l *EventLog[E]) All() iter.Seq[E] { return l.log.All() }

// MarshalJSON encodes the events with their positions.
func (l EventLog[E]) MarshalJSON() ([]byte, error) { return l.log.Container().MarshalJSON() }

// UnmarshalJSON replaces the log.
func (l *EventLog[E]) UnmarshalJSON(b []byte) error { return l.log.Container().UnmarshalJSON(b) }

// Inner is for Segue's codec and runtime.
//
// Unsupported: only Segue's own packages may use it.
func (l *EventLog[E]) Inner(in wire.Inside) wire.Content { return l.log.Container().Inner(in) }

// EachEvent returns an op, for a step of the state's schema, that applies ops to each event of the [EventLog] in
// the named field. Give the same ops to the stream's [MessageSteps], which convert events for followers.
func EachEvent(field string, ops ...schema.Op) schema.Op {
	return schema.EachValue(field, schema.In("Event", ops...))
}

// A Retention limits an [EventLog]. Set at least one field; zero is no limit. Each append removes
// the older events that exceed any limit.
type Retention struct {
	Count int
	Bytes int64         // total size of the encoded events
	Age   time.Duration // new followers do not see older events, even before an append removes them
}
