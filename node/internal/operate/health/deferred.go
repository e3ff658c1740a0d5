package health

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// maxConfirmed is the number of overdue timers at which [Deferred.Stalled] stops counting.
const maxConfirmed = 1000

// Deferred tracks due timers that could not run, and processes whose activation hook could not. No caller waits
// for such work, so its failure would otherwise go unnoticed.
type Deferred struct {
	// StillDue reports whether a refused timer still waits on this node. Required.
	StillDue func(addr segue.Address, timer string) bool

	waiting syncmap.Map // timerID -> refusal
}

type timerID struct {
	process segue.Address
	name    string // empty for the activation
}

type refusal struct {
	at   time.Time
	code segue.Code
}

// Note records a refusal.
func (d *Deferred) Note(addr segue.Address, timer string, code segue.Code) {
	// These need no report: the timer was canceled, or the cluster status already shows the process as poisoned or
	// parked.
	if code == segue.ErrNotFound.Code() || code == segue.ErrPoisoned.Code() || code == segue.ErrKindNotServed.Code() {
		return
	}

	d.waiting.LoadOrStore(timerID{addr, timer}, refusal{time.Now(), code})
}

// Stalled implements [Source]. It also forgets the work that no longer waits.
func (d *Deferred) Stalled(ctx context.Context, least time.Duration) string {
	var (
		count   int
		example timerID
		oldest  refusal
	)

	for key, value := range d.waiting.Range {
		id, r := key.(timerID), value.(refusal)

		d.waiting.Delete(id) // before StillDue, so that a refusal that is noted meanwhile is not deleted

		if !d.StillDue(id.process, id.name) {
			continue
		}

		d.waiting.Store(id, r)

		if time.Since(r.at) >= least {
			count++

			if count == 1 || r.at.Before(oldest.at) {
				example, oldest = id, r
			}
		}

		if count == maxConfirmed || ctx.Err() != nil {
			break
		}
	}

	if count == 0 {
		return ""
	}

	return fmt.Sprintf("at least %s overdue: %s",
		phrase.Plural(count, "timer or activation is", "timers or activations are"), example.explain(oldest.code))
}

// explain does not quote the refusal, whose text can contain state.
func (id timerID) explain(code segue.Code) string {
	switch {
	case id.name == "" || code == segue.ErrStartFailed.Code():
		return fmt.Sprintf("the activation hook of %s fails or is disabled; see the node's log", id.process)
	case code == segue.ErrUnknownMessage.Code() || code == segue.ErrNotYetServed.Code():
		return fmt.Sprintf("this release cannot handle timer %q of %s; roll out one that can", id.name, id.process)
	}

	return fmt.Sprintf("timer %q of %s was refused with %s", id.name, id.process, code)
}
