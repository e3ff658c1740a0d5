package answers

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff"
)

// A Scope limits the effects of one replay to the handlers that both releases have. A timer or message for any other
// handler is explained by that handler's declaration, or by its removal.
type Scope struct {
	Shared func(kind, handler string) bool

	Kind   string          // of the process
	Timers []handoff.Timer // of the process, before the turn
	Fired  string          // the ID of the timer whose turn it is
}

// Restrict removes the timers that are set, and the messages that are sent, for handlers of only one release. If such a
// timer replaces a pending one of a shared handler, it counts as the cancellation of that.
func (s *Scope) Restrict(o *Outcome) {
	o.Sends = slices.DeleteFunc(slices.Clone(o.Sends), func(e Effect) bool { return !s.Shared(e.receiverKind(), e.Handler) })

	var timers []Effect

	for _, e := range o.Timers {
		switch {
		case e.Handler == "", s.Shared(s.Kind, e.Handler):
			timers = append(timers, e)
		case e.Target != s.Fired && s.pending(e.Target):
			timers = append(timers, Effect{Target: e.Target})
		}
	}

	o.Timers = timers
	o.SortTimers()
}

// RestrictCancellations removes the cancellations of all but the pending timers of shared handlers. It must be applied
// to the outcomes of both releases, so only the comparing node calls it.
func (s *Scope) RestrictCancellations(o *Outcome) {
	o.Timers = slices.DeleteFunc(slices.Clone(o.Timers), func(e Effect) bool { return e.Handler == "" && !s.pending(e.Target) })
}

// pending reports whether the process had a timer with an ID, for a shared handler.
func (s *Scope) pending(id string) bool {
	return slices.ContainsFunc(s.Timers, func(t handoff.Timer) bool { return t.ID == id && s.Shared(s.Kind, t.Body.Name) })
}

// receiverKind returns the kind that a sent message goes to.
func (e *Effect) receiverKind() string {
	kind, _, _ := strings.Cut(e.Target, "/")

	return kind
}
