package eventlog

import (
	"iter"
	"slices"
)

// A Reader is a [Log] of any event type.
type Reader interface {
	// Locate returns the position after which a read continues, skipping the events older than cutoff, in Unix
	// milliseconds. If the log does not recognize the start, as after a restore from an older backup, Locate
	// reports a reset and continues at the oldest event.
	Locate(from Start, cutoff int64) (at Position, reset bool)
	// After yields pointers to the events that follow a position. They must not be changed or kept.
	After(at Position) iter.Seq2[Position, any]
}

// Locate implements [Reader].
func (l *Log[E]) Locate(from Start, cutoff int64) (at Position, reset bool) {
	x := l.index()
	if from.End {
		return x.Last, false
	}

	at = from.After
	reset = !l.includes(&x, at)

	if reset || at.Number < x.base().Number {
		at = x.base()
	}

	for next, e := range l.between(at.Number, x.Last.Number) {
		if e.Time >= cutoff {
			break
		}

		at = next
	}

	return at, reset
}

func (l *Log[E]) includes(x *index, p Position) bool {
	if p == x.Last || p == (Position{}) {
		return true
	}

	if e, ok := l.view()[p.Number]; ok {
		return e.Epoch == p.Epoch
	}

	// An operator has removed the event at p, and [Position.Previous] derived p from the next one.
	if next := l.view()[p.Number+1]; next.Event != nil && next.Epoch == p.Epoch {
		return true
	}

	return slices.ContainsFunc(x.Trimmed, func(last Position) bool { return last.Epoch == p.Epoch && last.Number >= p.Number })
}

// After implements [Reader].
func (l *Log[E]) After(at Position) iter.Seq2[Position, any] {
	return func(yield func(Position, any) bool) {
		for p, e := range l.between(at.Number, l.index().Last.Number) {
			if !yield(p, e.Event) {
				return
			}
		}
	}
}
