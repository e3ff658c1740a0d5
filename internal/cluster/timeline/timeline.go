// Package timeline summarizes the committed commands of a Raft log, so that two nodes can tell whether they share one
// history even after their logs were compacted. It is pure.
//
// Raft guarantees one history only while no majority loses its log. Copies of data directories break that: they elect
// a leader of their own, often in a term that the original history has used too.
package timeline

import "slices"

// MaxSpans is the number of terms that a timeline remembers.
const MaxSpans = 64

// A Span says that the commands with an index in (After, Last] come from one leadership. It is a disk and wire format.
type Span struct {
	Term uint64 `msgpack:"t"`
	// Began is the leader's timestamp on the term's first command, in Unix milliseconds, or 0 if the node missed that
	// command. It is only tested for equality, to tell two leaderships with the same term apart.
	Began int64  `msgpack:"b"`
	After uint64 `msgpack:"a"`
	Last  uint64 `msgpack:"l"` // the index of a command
}

func (s Span) matches(other Span) bool {
	return s.Term == other.Term && (s.Began == other.Began || s.Began == 0 || other.Began == 0)
}

// A Timeline lists spans from old to new. The commands that a node received in a snapshot leave a gap.
type Timeline []Span

// A Command is a committed entry of the log.
type Command struct {
	Index, Term uint64
	Stamp       int64 // when the leader appended it, in Unix milliseconds
	// Previous is the index of the command or snapshot that the node applied before it, or 0.
	Previous uint64
}

// End returns the index of the last command, or 0.
func (t Timeline) End() uint64 {
	if len(t) == 0 {
		return 0
	}

	return t[len(t)-1].Last
}

func (t Timeline) spanAt(index uint64) (Span, bool) {
	i := slices.IndexFunc(t, func(s Span) bool { return s.After < index && index <= s.Last })
	if i < 0 {
		return Span{}, false
	}

	return t[i], true
}

// Add returns the timeline with a command, and may modify t. A command that is replayed changes nothing. One that
// contradicts the timeline begins it anew: a version of Segue without timelines has let a leader overwrite the log.
func (t Timeline) Add(c Command) Timeline {
	if c.Index <= t.End() {
		if s, known := t.spanAt(c.Index); !known || s.Term == c.Term {
			return t
		}
	}

	if c.Previous < t.End() {
		t = nil
	}

	if n := len(t); n > 0 && t[n-1].Term == c.Term {
		t[n-1].Last = c.Index

		return t
	}

	next := Span{Term: c.Term, After: c.Index - 1, Last: c.Index}
	if c.Previous == t.End() {
		next.After, next.Began = c.Previous, c.Stamp
	}

	return append(t[max(0, len(t)-MaxSpans+1):], next)
}

// A Relation is the result of [Compare].
type Relation uint8

// The relations.
const (
	Unknown  Relation = iota // the longer timeline does not cover the end of the shorter
	Agree                    // one history continues the other
	Diverged                 // each history has a committed command that the other lacks
)

// Compare relates two timelines of one generation of a cluster.
func Compare(a, b Timeline) Relation {
	if a.End() > b.End() {
		a, b = b, a
	}

	switch s, known := b.spanAt(a.End()); {
	case !known:
		return Unknown
	case s.matches(a[len(a)-1]):
		return Agree
	}

	return Diverged
}

// Common returns the index up to which two histories are known to be the same, or 0.
func Common(a, b Timeline) (index uint64) {
	for _, s := range a {
		if i := slices.IndexFunc(b, s.matches); i >= 0 {
			index = max(index, min(s.Last, b[i].Last))
		}
	}

	return index
}
