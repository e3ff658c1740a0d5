package handoff

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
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
	rerouted  int   // the check that last replaced the connection
}

// overdue is what the checks have observed of the oldest unconfirmed frame.
type overdue struct {
	frame  uint64
	checks int    // that found it the oldest
	end    uint64 // a position of the stream after the frame, or 0
	pings  uint64 // the number of the first ping that acknowledged that position, or 0
}

// expectConfirm notes that the mirror at the other end has to confirm the next frame. It has [Config].Confirm for that, and as
// much again for each [MaxRecord] bytes of size.
func (s *stream) expectConfirm(shard segue.ShardID, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	w := &s.confirms
	w.mirror = true
	w.owed = append(w.owed, pendingConfirm{shard: shard, frame: s.pushed + 1, since: w.checks + size/(MaxRecord/confirmChecks)})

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

	every, limit := max(d.cfg.Confirm/confirmChecks, 1), confirmChecks
	if d.cfg.Journal != nil { // a confirmation may wait for the mirror's store
		limit += int(d.cfg.DiskAllowance() / every)
	}

	var seen receipt
	if line != nil {
		seen = line.receipt()
	}

	s.mu.Lock()

	w := &s.confirms
	if w.watched = s.err == nil && len(w.owed) > 0; !w.watched {
		w.blamed = nil
		s.mu.Unlock()

		return
	}

	age, stuck := w.check(s.written.Load(), seen)
	patient := d.cfg.Blame != nil && line != nil

	var late error

	switch {
	case stuck >= limit && (!patient || stuck >= limit+int(maxPatience/every)):
		late = errLate
	case stuck >= limit && w.oldest.pings != 0 && seen.pings >= w.oldest.pings+withheldPings:
		late = errWithheld
	case age >= limit:
		late = w.blamed
	}

	inquire := patient && late == nil && age >= limit-confirmChecks+blameChecks && !w.inquiring
	reroute := patient && late == nil && age >= limit && w.checks-w.rerouted >= rerouteChecks && w.oldest.pings == 0

	w.inquiring = w.inquiring || inquire
	if age < limit-confirmChecks+blameChecks {
		w.blamed, w.rerouted = nil, w.checks
	} else if reroute {
		w.rerouted = w.checks + int(maxPatience/every)
	}

	if late == nil {
		time.AfterFunc(every, s.watch)
	}

	s.mu.Unlock()

	switch {
	case late != nil:
		d.mirrorLost(s.far.peer, late)
	case reroute:
		line.reroute()
	}

	if inquire {
		d.spawn(s.inquire)
	}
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
