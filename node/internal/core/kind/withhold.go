package kind

import (
	"slices"
	"sync/atomic"
)

// A Withholding keeps the handlers of some kinds from running.
type Withholding struct {
	Kinds []string
	Why   error
}

// A Cause distinguishes withholdings that begin and end independently.
type Cause int

// The causes of a withholding.
const (
	RehearsalOnly Cause = iota // the node runs with --rehearsal-only
	WrongAnswers               // a rollout check found this release's answers to differ from the previous one's
	Replaced                   // another major version was finalized
	Unapproved                 // the release may only hold state: nothing runs, and no state is decoded
	causes
)

// Withholdings holds the current withholding of each [Cause], or nil.
type Withholdings [causes]atomic.Pointer[Withholding]

// Covers reports whether w, which may be nil, applies to a kind.
func (w *Withholding) Covers(name string) bool { return w != nil && slices.Contains(w.Kinds, name) }

// Why returns why the handlers of a kind must not run, or nil.
func (all *Withholdings) Why(name string) error {
	for i := range all {
		if w := all[i].Load(); w.Covers(name) {
			return w.Why
		}
	}

	return nil
}
