// Package eventlog implements the log of an event stream. A log is a field of a process's state, and is encoded
// and moved as a section.Map. The package uses no clock and no random numbers. See docs/internals/streams.md.
package eventlog

import (
	"encoding/json"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/wire"
)

// maxEpochs is the number of epochs for which the positions of trimmed events are still recognized. Here an epoch
// is a run of events that one in-memory copy of the log appended, under a random ID. It is unrelated to a shard's
// epoch.
const maxEpochs = 32

// indexKey is the map key of the entry that holds the log's [index]. Events are keyed by their numbers, from 1.
const indexKey = 0

// A Log holds the retained events of a stream. The zero value is empty.
type Log[E any] struct {
	entries  section.Map[uint64, entry[E]]
	appended Position // the last event that this in-memory copy appended; zero after decoding
}

// An entry is an event or the index. Its shape is part of the fingerprints of users' states, and
// so must never change.
type entry[E any] struct {
	Event *E     `json:",omitempty" msgpack:",omitempty"`
	Epoch uint64 `json:",omitempty" msgpack:",omitempty"`
	Time  int64  `json:",omitempty" msgpack:",omitempty"` // Unix milliseconds
	Bytes int64  `json:",omitempty" msgpack:",omitempty"`
	Index *index `json:",omitempty" msgpack:",omitempty"`
}

type index struct {
	Last    Position
	Bytes   int64      // total size of the retained events
	Trimmed []Position // the last trimmed event of each epoch, oldest first
}

// A Retention limits a log. A zero field sets no limit.
type Retention struct {
	Count int
	Bytes int64
	Age   time.Duration
}

// Cutoff returns the time before which events have expired, in Unix milliseconds.
func (r Retention) Cutoff(now time.Time) int64 {
	if r.Age == 0 {
		return math.MinInt64
	}

	return now.Add(-r.Age).UnixMilli()
}

// A Stamp is what the log records about an event.
type Stamp struct {
	Epoch uint64 // random; used only if the event begins an epoch
	Time  clustertime.Instant
	Bytes int64
}

// Container is the map that represents a log in MessagePack and JSON.
type Container interface {
	wire.Container
	json.Marshaler
	json.Unmarshaler
}

// Container returns the entries for the codecs.
func (l *Log[E]) Container() Container { return &l.entries }

// view returns the entries without copying them. They must not be changed.
func (l *Log[E]) view() map[uint64]entry[E] {
	return *l.entries.Inner(wire.Inside{}).Held().(*map[uint64]entry[E])
}

func (l *Log[E]) index() index {
	if x := l.view()[indexKey].Index; x != nil {
		return *x
	}

	return index{}
}

// Len returns the number of events.
func (l *Log[E]) Len() int {
	if l.entries.Has(indexKey) {
		return l.entries.Len() - 1
	}

	return l.entries.Len()
}

// Append adds a copy of an event, and trims older ones.
//
// Only the copy of the log that began an epoch continues it. Two histories with a common past,
// such as a process and its restored backup, therefore never give one position to different events.
func (l *Log[E]) Append(event E, s Stamp, keep Retention) {
	x := l.index()
	x.Trimmed = slices.Clone(x.Trimmed)

	if x.Last != l.appended || x.Last.Number == 0 {
		x.Last.Epoch = s.Epoch
	}

	x.Last.Number++
	x.Bytes += s.Bytes
	l.appended = x.Last
	l.entries.Set(x.Last.Number, entry[E]{Event: &event, Epoch: x.Last.Epoch, Time: s.Time.Latest().UnixMilli(), Bytes: s.Bytes})
	l.trim(&x, keep, keep.Cutoff(s.Time.Earliest()))
	l.entries.Set(indexKey, entry[E]{Index: &x})
}

// trim removes the events beyond the retention, except the newest.
func (l *Log[E]) trim(x *index, keep Retention, cutoff int64) {
	for at, e := range l.between(x.base().Number, x.Last.Number-1) {
		tooMany := keep.Count > 0 && l.Len() > keep.Count
		tooLarge := keep.Bytes > 0 && x.Bytes > keep.Bytes

		if !tooMany && !tooLarge && e.Time >= cutoff {
			return
		}

		l.entries.Delete(at.Number)
		x.Bytes -= e.Bytes
		x.noteTrimmed(at)
	}
}

// between yields the events after one number, up to and including another. It skips those that an
// operator has removed from the state.
func (l *Log[E]) between(after, last uint64) iter.Seq2[Position, entry[E]] {
	return func(yield func(Position, entry[E]) bool) {
		entries := l.view()

		for n := after; n < last; {
			n = l.successor(n, last)

			e := entries[n]
			if e.Event != nil && !yield(Position{Epoch: e.Epoch, Number: n}, e) {
				return
			}
		}
	}
}

// successor returns the lowest key above n, and at most last.
func (l *Log[E]) successor(n, last uint64) uint64 {
	if l.entries.Has(n + 1) {
		return n + 1
	}

	for key := range l.entries.Keys() {
		if key > n {
			last = min(last, key)
		}
	}

	return last
}

// All yields copies of the events, oldest first.
func (l *Log[E]) All() iter.Seq[E] {
	return func(yield func(E) bool) {
		x := l.index()

		for at := range l.between(x.base().Number, x.Last.Number) {
			e, _ := l.entries.Get(at.Number)
			if !yield(*e.Event) {
				return
			}
		}
	}
}

// base returns the position before the oldest event.
func (x *index) base() Position {
	if len(x.Trimmed) == 0 {
		return Position{}
	}

	return x.Trimmed[len(x.Trimmed)-1]
}

func (x *index) noteTrimmed(at Position) {
	n := len(x.Trimmed)
	if n > 0 && x.Trimmed[n-1].Epoch == at.Epoch {
		x.Trimmed[n-1] = at

		return
	}

	x.Trimmed = append(x.Trimmed[max(n+1-maxEpochs, 0):], at)
}
