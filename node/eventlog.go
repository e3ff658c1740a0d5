package node

import (
	"iter"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/eventlog"
)

// An EventLog holds the retained events of a [Stream]. It is a direct field of the state, and so is
// moved, mirrored, stored and converted with it. The zero value is empty; assigning it to a log
// that has events resets the followers.
type EventLog[E any] struct{ log eventlog.Log[E] }

// Len returns the number of events.
func (l *EventLog[E]) Len() int { return l.log.Len() }

// All yields copies of the events, oldest first.
func (l *EventLog[E]) All() iter.Seq[E] { return l.log.All() }

// MarshalJSON encodes the events with their positions.
func (l EventLog[E]) MarshalJSON() ([]byte, error) { return l.log.Container().MarshalJSON() }

// UnmarshalJSON replaces the log.
func (l *EventLog[E]) UnmarshalJSON(b []byte) error { return l.log.Container().UnmarshalJSON(b) }

// Inner is for Segue's codec and runtime. Applications should not call it.
func (l *EventLog[E]) Inner(in wire.Inside) wire.Content { return l.log.Container().Inner(in) }

// EachEvent is the operation of a state's step that converts the events in an [EventLog]. Give the
// same operations to the stream's [MessageSteps], which convert events for followers.
func EachEvent(field string, ops ...schema.Op) schema.Op {
	return schema.EachValue(field, schema.In("Event", ops...))
}

// A Retention limits an [EventLog]. Set at least one field; zero is no limit. Each append removes
// the older events that exceed any limit.
type Retention struct {
	Count int
	Bytes int64         // of the encoded events
	Age   time.Duration // also hides older events from new followers until they are removed
}
