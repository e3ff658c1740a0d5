package paired

import "math/bits"

// An Outcome is how a run ended.
type Outcome uint8

// The outcomes. Their values are indexes of [Counts], and part of the wire format.
const (
	Succeeded Outcome = iota // has no count of its own: its index holds all runs
	Failed                   // an undeclared error, a panic, a hang or a 5xx status
	Rejected                 // a declared error, an invalid message, a refusal or a 4xx status
	Missing                  // no route has the path, as for a scanner

	// Removed and Outdated come from pages of the old release for a while, even if the new release is sound.
	Removed  // only the old release has the entry point
	Outdated // a version of a file that clients of the old release ask for is missing

	// Empty and the following forms of response are successes where the old release has them too.
	Empty
	Redirected
	Unanswered
	Defective // incomplete or unusable despite its status; no caller causes that

	outcomes = iota
)

// A selection is a set of indexes of [Counts].
type selection uint64

const (
	failures   selection = 1 << Failed
	breakages            = failures | 1<<Defective
	leftovers  selection = 1<<Removed | 1<<Outdated
	rejections           = 1<<Rejected | 1<<Missing | leftovers
)

func only(o Outcome) selection { return 1 << o }

// over selects the runs that took longer than edge i.
func over(i int) selection { return 1 << (slower + i) }

// first returns the lowest index.
func (s selection) first() int { return bits.TrailingZeros64(uint64(s)) }

func (s selection) has(o Outcome) bool { return s&only(o) != 0 }

// Timed reports whether the duration of such a run counts as latency.
func (o Outcome) Timed() bool { return !(failures | rejections).has(o) }
