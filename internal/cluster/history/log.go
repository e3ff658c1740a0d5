package history

import "slices"

const (
	// MaxEvents is the number of recent events that a [Log] is guaranteed to keep. It keeps fewer than twice as
	// many.
	MaxEvents = 4096

	// MaxPast is the number of events in a snapshot, about 150 KiB.
	MaxPast = 1024
)

// A Log keeps the newest events. The zero value is an empty log. It is not safe for concurrent use.
type Log struct {
	from   uint64 // events is complete after this index
	events []Event
}

// Add appends an event. Indexes must rise.
func (l *Log) Add(e Event) {
	if len(l.events) == 2*MaxEvents-1 { // discard in batches, to amortize the copy
		l.from = l.events[MaxEvents-1].Index
		l.events = slices.Clone(l.events[MaxEvents:])
	}

	l.events = append(l.events, e)
}

// Past is the event history that a snapshot carries.
type Past struct {
	From   uint64  `msgpack:"f"` // Events is complete after this index
	Events []Event `msgpack:"e"` // the oldest first
}

// Past returns the newest events, at most [MaxPast].
func (l *Log) Past() Past {
	first := max(len(l.events)-MaxPast, 0)
	past := Past{l.from, slices.Clone(l.events[first:])}

	if first > 0 {
		past.From = l.events[first-1].Index
	}

	return past
}

// Catch brings l up to date with a snapshot's history. It appends the events after the last index that this node
// has applied. If the history starts later, the events in between are missing, and the history replaces l.
func (l *Log) Catch(applied uint64, past Past) {
	if applied < past.From {
		*l = Log{from: past.From}
	}

	for i := range past.Events {
		if past.Events[i].Index > applied {
			l.Add(past.Events[i])
		}
	}
}

// Since returns up to limit events after an index, oldest first. If from is higher than the
// index, the events in between were discarded.
func (l *Log) Since(index uint64, limit int) (events []Event, from uint64) {
	first, _ := slices.BinarySearchFunc(l.events, index+1, func(e Event, at uint64) int {
		switch {
		case e.Index < at:
			return -1
		case e.Index > at:
			return +1
		}

		return 0
	})

	last := min(first+limit, len(l.events))

	return slices.Clone(l.events[first:last]), l.from
}
