package handoff

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// Time is counted in periodic checks, so that a stall of this node, during which a confirmation may have arrived unread, counts
// only once.
const (
	confirmChecks = 5                 // a confirmation is late
	blameChecks   = 2                 // the inquiry begins, so that it has ended when the confirmation is late
	rerouteChecks = 3 * confirmChecks // the connection is replaced
)

// withheldPings is the number of pings that a mirror must send after it has acknowledged a frame, to show that the network is not
// what delays the confirmation.
const withheldPings = 2

var errWithheld = errors.New("it received a write and did not confirm it")

// pendingConfirm is a frame that a mirror has to confirm.
type pendingConfirm struct {
	shard segue.ShardID
	frame uint64 // its number in the stream
	since int    // the check from which its age counts; that of a large frame begins later
}

// A confirmWatch holds the confirmations that the other end of a stream owes. The stream's lock guards it.
type confirmWatch struct {
	mirror  bool             // the other end mirrors what this node owns
	owed    []pendingConfirm // oldest first
	watched bool             // a timer is set for the next check
	checks  int
	oldest  overdue

	inquiring bool  // [Config].Blame is running
	blamed    error // its last result, while confirmations are overdue
	rerouteAt int   // the check that replaces the connection if they stay overdue, or 0
}

// overdue is what the checks have observed of the oldest unconfirmed frame.
type overdue struct {
	frame  uint64
	checks int    // that found it the oldest
	end    uint64 // a position of the stream after the frame, or 0
	pings  uint64 // the number of the first ping that acknowledged that position, or 0
}

// expectConfirm notes that the mirror at the other end has to confirm the next frame. It has [Config].Confirm for that, and as
// much again for each [wire.MaxRecord] bytes of size.
func (s *stream) expectConfirm(shard segue.ShardID, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	w := &s.confirms
	w.mirror = true
	w.owed = append(w.owed, pendingConfirm{shard: shard, frame: s.pushed + 1, since: w.checks + size/(wire.MaxRecord/confirmChecks)})

	if !w.watched {
		w.watched = true

		time.AfterFunc(s.far.d.cfg.Confirm/confirmChecks, s.watch)
	}
}

// noteConfirm marks the oldest pending frame of a shard as confirmed. A shard's frames are confirmed in order.
func (s *stream) noteConfirm(shard segue.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()

	w := &s.confirms
	if i := slices.IndexFunc(w.owed, func(d pendingConfirm) bool { return d.shard == shard }); i == 0 {
		w.owed = w.owed[1:]
	} else if i > 0 {
		w.owed = slices.Delete(w.owed, i, i+1)
	}
}

// cancelConfirms drops the pending confirmations of a shard whose mirror has ended.
func (s *stream) cancelConfirms(shard segue.ShardID) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.confirms.owed = slices.DeleteFunc(s.confirms.owed, func(d pendingConfirm) bool { return d.shard == shard })
}

// awaitsConfirm reports whether the other end is a mirror.
func (s *stream) awaitsConfirm() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.confirms.mirror
}

// watch periodically checks the oldest pending confirmation, and drops a mirror that is late and at fault.
func (s *stream) watch() {
	d, line := s.far.d, s.line.Load()

	every := max(d.cfg.Confirm/confirmChecks, 1)
	limits := confirmLimits{late: confirmChecks}

	if d.cfg.Journal != nil { // a confirmation may wait for the mirror's store
		limits.late += int(d.cfg.DiskAllowance() / every)
	}

	var seen receipt

	if d.cfg.Blame != nil && line != nil {
		seen, limits.patience = line.receipt(), int(maxPatience/every)
	}

	s.mu.Lock()

	var next confirmAction

	w := &s.confirms
	w.watched = s.err == nil && len(w.owed) > 0

	if w.watched {
		next = w.decide(s.written.Load(), seen, limits)
	} else {
		w.blamed, w.rerouteAt = nil, 0
	}

	if w.watched && next.drop == nil {
		time.AfterFunc(every, s.watch)
	}

	s.mu.Unlock()

	if next.drop != nil {
		d.mirrorLost(s.far.peer, next.drop)
	}

	if next.reroute {
		line.reroute()
	}

	if next.inquire {
		d.spawn(s.inquire)
	}
}

// confirmLimits are numbers of checks.
type confirmLimits struct {
	late     int
	patience int // the further wait for a mirror that is not known to be at fault
}

// A confirmAction is what follows from one check.
type confirmAction struct {
	drop             error // why the mirror ends
	inquire, reroute bool
}

// decide makes one check.
func (w *confirmWatch) decide(written uint64, seen receipt, limits confirmLimits) confirmAction {
	age, stuck := w.check(written, seen)
	received := w.oldest.pings != 0

	switch {
	case age < limits.late-confirmChecks+blameChecks:
		w.blamed, w.rerouteAt = nil, 0

		return confirmAction{}
	case stuck >= limits.late+limits.patience:
		return confirmAction{drop: errLate}
	case limits.patience == 0:
		return confirmAction{}
	case stuck >= limits.late && received && seen.pings >= w.oldest.pings+withheldPings:
		return confirmAction{drop: errWithheld}
	case stuck >= limits.late && w.blamed != nil: // a backlog that is worked off is no fault
		return confirmAction{drop: w.blamed}
	}

	w.rerouteAt = cmp.Or(w.rerouteAt, w.checks+rerouteChecks)
	next := confirmAction{inquire: !w.inquiring, reroute: w.checks >= w.rerouteAt && stuck >= limits.late && !received}
	w.inquiring = true

	if next.reroute {
		w.rerouteAt = w.checks + limits.patience
	}

	return next
}

// check counts one check. It returns for how many checks the oldest frame has waited, and for how many of them it has been the
// oldest. The argument written is the number of frames that the connection has taken.
func (w *confirmWatch) check(written uint64, seen receipt) (age, stuck int) {
	w.checks++

	head, o := w.owed[0], &w.oldest
	if o.frame != head.frame {
		*o = overdue{frame: head.frame}
	}

	o.checks++

	switch {
	case o.end == 0 && written >= head.frame:
		o.end = seen.written
	case o.end != 0 && o.pings == 0 && seen.acknowledged >= o.end:
		o.pings = seen.pings
	}

	age = w.checks - head.since

	return age, min(age, o.checks)
}

// inquire asks whether the mirror is to blame for the delay.
func (s *stream) inquire(ctx context.Context) {
	err := s.far.d.cfg.Blame(ctx, s.far.peer)

	s.mu.Lock()
	defer s.mu.Unlock()

	s.confirms.inquiring, s.confirms.blamed = false, err
}
