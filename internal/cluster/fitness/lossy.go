package fitness

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	// A node's links are lossy if lateTrips of its round trips within lossWindow were late, and none between its witnesses for twice as
	// long. If all links are alike, the chance of that is 2^-lateTrips.
	lateTrips  = 7
	lossWindow = 30 * time.Second

	// Late round trips to two witnesses within this time are reason for a suspicion.
	suspicionWindow = 10 * time.Second
)

// A tripLog remembers recent examinations. Lossy links delay only some round trips, and rarely all those of one examination.
type tripLog struct {
	late        []lateTrip // oldest first
	connectedAt time.Time  // when a witness last reached another quickly
	troubledAt  time.Time  // when one last did not
}

// A lateTrip took longer than the witnesses may take to reach each other.
type lateTrip struct {
	at      time.Time
	witness segue.NodeID // the first one of its machine
	slow    bool         // it was not even timely
}

// diagnose adds an examination, and returns why this node's links are lossy, or "".
func (l *tripLog) diagnose(together func(a, b segue.NodeID) bool, hearings []Hearing, now time.Time) string {
	l.late = slices.DeleteFunc(l.late, func(t lateTrip) bool { return now.Sub(t.at) >= lossWindow })
	before := len(l.late)

	for _, h := range hearings {
		if !h.answered() || h.Trip > QuickTrip {
			trip := lateTrip{at: now, witness: h.Witness, slow: !h.timely()}
			if i := slices.IndexFunc(l.late, func(t lateTrip) bool { return together(t.witness, h.Witness) }); i >= 0 {
				trip.witness = l.late[i].witness
			}

			l.late = append(l.late, trip)
		}

		if h.Connected() {
			l.connectedAt = now
		} else if h.answered() {
			l.troubledAt = now
		}
	}

	alone := now.Sub(l.connectedAt) < lossWindow && now.Sub(l.troubledAt) >= 2*lossWindow
	if !alone || len(l.late) == before || len(l.late) < lateTrips || l.slowLinks() < 2 {
		return ""
	}

	return fmt.Sprintf("its round trips to several nodes often take over %v, while those reach each other quickly", sickTrip)
}

// suspicious reports whether this node's links may be at fault, on less evidence than a diagnosis needs: round trips to two
// witnesses were late, one was slow, and the witnesses have last reached each other quickly.
func (l *tripLog) suspicious(now time.Time) bool {
	late := l.links(func(t lateTrip) bool { return now.Sub(t.at) < suspicionWindow })

	return late >= 2 && l.slowLinks() > 0 && now.Sub(l.connectedAt) < suspicionWindow && l.connectedAt.After(l.troubledAt)
}

// slowLinks counts the machines to which a round trip was slow.
func (l *tripLog) slowLinks() int { return l.links(func(t lateTrip) bool { return t.slow }) }

// links counts the machines with a late round trip that matches.
func (l *tripLog) links(match func(lateTrip) bool) int {
	witnesses := map[segue.NodeID]bool{}

	for _, t := range l.late {
		if match(t) {
			witnesses[t.witness] = true
		}
	}

	return len(witnesses)
}
