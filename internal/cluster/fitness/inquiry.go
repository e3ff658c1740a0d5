package fitness

import (
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The course of a leader's inquiry, in leases from the time at which the member could be suspended.
const (
	askFrom    = -0.75 // even with the shortest lease, the first answer arrives before the lease expires
	doubtUntil = 1
	// A leader that doubts its own links waits until it has found itself sick and stepped down.
	suspectUntil = 3
)

var (
	errSuspended = errors.New("it has lost its lease")
	errSick      = errors.New("it has found itself sick")
	errConvicted = errors.New("another node does not reach it either")
)

// An inquiry finds out whether a member's silence is its own fault. If the leader's links are to blame, a suspension would give the
// member's shards to their mirrors, of which the leader's machine has some.
type inquiry struct {
	inc       segue.Incarnation
	askedAt   time.Time
	convicted bool
}

// Heard takes the hearings about a suspect, and returns why it is at fault, or nil if that is not known.
func (j *Judge) Heard(t *ownership.Table, suspect segue.NodeID, inc segue.Incarnation, hearings []Hearing) error {
	if !t.Serves(suspect, inc) {
		return errSuspended
	}

	if t.Profiles[suspect].Sick != "" && j.own.why == "" {
		return errSick
	}

	// The request may have brought the first handshake of a witness, and so its location.
	if !slices.ContainsFunc(hearings, func(h Hearing) bool { return h.convicts() && Counts(t, j.self, h.Witness, suspect) }) {
		return nil
	}

	if q := j.inquiries[suspect]; q.inc == inc {
		q.convicted = true
		j.inquiries[suspect] = q
	}

	return errConvicted
}

// Doubts reports whether the suspension of a member should wait, because no witness has confirmed its fault, and whether the witnesses
// should be asked now. The member's silence exceeds the time for a suspension by overdue leases.
func (j *Judge) Doubts(m *ownership.Member, overdue float64, now time.Time) (doubts, ask bool) {
	if overdue < askFrom || overdue >= suspectUntil || (overdue >= doubtUntil && !j.doubtsOwnLinks(now)) {
		delete(j.inquiries, m.Node)

		return false, false
	}

	q := j.inquiries[m.Node]
	if q.inc != m.Inc {
		q = inquiry{inc: m.Inc}
	}

	ask = !q.convicted && now.Sub(q.askedAt) >= SlowTrip
	if ask {
		q.askedAt = now
	}

	j.inquiries[m.Node] = q

	return !q.convicted, ask
}
