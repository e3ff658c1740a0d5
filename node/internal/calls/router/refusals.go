package router

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

const (
	minRefusedWait = 250 * time.Millisecond // shorter waits occur in any handoff, and are not tracked
	maxRefusalGap  = 2 * time.Second        // a process is forgotten after this time without a refusal
	maxRefused     = 1024                   // processes that are tracked
)

// Refusals tracks the processes whose calls keep being refused or redirected. It follows processes
// rather than calls, whose deadlines may be short. The zero value is empty.
type Refusals struct {
	count   atomic.Int32
	streaks syncmap.Map // segue.Address -> streak
}

// A streak is a series of refused calls to one process, with no answer in between.
type streak struct {
	first, last time.Time
	cause       error // the latest refusal
}

// tracked reports whether q is a call of the application. Other requests would mislead: built-in ones, whose names
// begin with "$", succeed even on processes that refuse all calls, and messages between processes may wait by
// design.
func (q *Request) tracked() bool {
	return q.Sender == (segue.Address{}) && !strings.HasPrefix(q.Body.Name, "$")
}

// refused notes that a node has told q to try again.
func (r *Refusals) refused(q *Request, now time.Time, cause error) {
	if now.Sub(q.began) < minRefusedWait || !q.tracked() {
		return
	}

	s := streak{first: now, last: now, cause: cause}

	switch before, known := r.streaks.Load(q.Addr); {
	case known && now.Sub(before.(streak).last) <= maxRefusalGap:
		s.first = before.(streak).first
	case !known && r.count.Load() >= maxRefused:
		return
	}

	if _, replaced := r.streaks.Swap(q.Addr, s); !replaced {
		r.count.Add(1)
	}
}

// answered ends the streak of the process that has answered q.
func (r *Refusals) answered(q *Request) {
	if r.count.Load() > 0 && q.tracked() {
		r.forget(q.Addr)
	}
}

func (r *Refusals) forget(addr segue.Address) {
	if _, known := r.streaks.LoadAndDelete(addr); known {
		r.count.Add(-1)
	}
}

// Stalled describes the processes that have refused all calls for at least the given time, or returns "".
// It must be called every few seconds, because it also forgets those that are no longer called.
func (r *Refusals) Stalled(_ context.Context, least time.Duration) string {
	var longest streak

	count := 0

	for addr, value := range r.streaks.Range {
		switch s := value.(streak); {
		case time.Since(s.last) > maxRefusalGap:
			r.forget(addr.(segue.Address))
		case s.last.Sub(s.first) >= least:
			count++

			if count == 1 || s.first.Before(longest.first) {
				longest = s
			}
		}
	}

	if count == 0 {
		return ""
	}

	return fmt.Sprintf("calls have been refused for %s, to at least %s: %v",
		longest.last.Sub(longest.first).Truncate(time.Second), phrase.Plural(count, "process", "processes"), longest.cause)
}
