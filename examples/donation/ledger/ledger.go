// Package ledger records a set of IDs and detects duplicates.
//
// A [Ledger] is part of a campaign's state in every release, so its encoded shape must not
// change. A release that needs another shape must define a new type and a step.
//
// After any successful calls of Add, Ranges holds exactly the IDs that were added, and Again
// counts the duplicates. IDs must be mostly consecutive, because the number of ranges is
// limited.
package ledger

import (
	"errors"
	"fmt"
	"slices"
)

// Limits of a [Ledger].
const (
	MaxRanges = 64 // gaps between IDs, plus one
	MaxTwice  = 16 // IDs listed in Twice
)

// A Ledger is a set of IDs that is compact if they are consecutive. The zero Ledger is empty.
// It is not safe for concurrent use.
type Ledger struct {
	// Ranges are ascending, disjoint and not adjacent.
	Ranges []Range `json:"ranges"`
	// Again counts duplicate additions.
	Again uint64 `json:"again"`
	// Twice lists duplicated IDs, most recent last.
	Twice []uint64 `json:"twice"`
}

// A Range holds the numbers from First to Last.
type Range struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Add records n. If that would need too many ranges, it returns an error and changes nothing.
func (l *Ledger) Add(n uint64) error {
	i, found := l.find(n)
	if found {
		l.Again++
		l.Twice = append(l.Twice, n)
		if len(l.Twice) > MaxTwice {
			l.Twice = slices.Delete(l.Twice, 0, 1)
		}

		return nil
	}

	// Range i is the first one above n.
	follows := i > 0 && l.Ranges[i-1].Last+1 == n
	precedes := i < len(l.Ranges) && l.Ranges[i].First == n+1

	switch {
	case follows && precedes:
		l.Ranges[i-1].Last = l.Ranges[i].Last
		l.Ranges = slices.Delete(l.Ranges, i, i+1)
	case follows:
		l.Ranges[i-1].Last = n
	case precedes:
		l.Ranges[i].First = n
	case len(l.Ranges) >= MaxRanges:
		return fmt.Errorf("number %d would start range %d, at most %d are allowed: use consecutive IDs", n, MaxRanges+1, MaxRanges)
	default:
		l.Ranges = slices.Insert(l.Ranges, i, Range{n, n})
	}

	return nil
}

// Has reports whether the number n was added.
func (l *Ledger) Has(n uint64) bool {
	_, found := l.find(n)

	return found
}

// Len returns the number of distinct IDs.
func (l *Ledger) Len() uint64 {
	var sum uint64
	for _, r := range l.Ranges {
		sum += r.Last - r.First + 1
	}

	return sum
}

// Validate returns an error if no sequence of [Ledger.Add] calls could produce the ledger.
func (l *Ledger) Validate() error {
	for i, r := range l.Ranges {
		if r.First > r.Last {
			return fmt.Errorf("range %d ends before it begins", i)
		}

		if i > 0 && (r.First == 0 || l.Ranges[i-1].Last >= r.First-1) {
			return fmt.Errorf("range %d is not above the one before", i)
		}
	}

	if len(l.Ranges) > MaxRanges || len(l.Twice) > MaxTwice || uint64(len(l.Twice)) > l.Again {
		return errors.New("too many entries")
	}

	return nil
}

// find returns the index of the range that contains n, or else of the first range above it.
func (l *Ledger) find(n uint64) (int, bool) {
	return slices.BinarySearchFunc(l.Ranges, n, func(r Range, n uint64) int {
		switch {
		case r.Last < n:
			return -1
		case r.First > n:
			return +1
		}

		return 0
	})
}
