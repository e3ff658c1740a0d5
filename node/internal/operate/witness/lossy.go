package witness

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// lossWindow is how long a round trip is remembered.
const lossWindow = 8 * time.Second

// A tripLog remembers recent examinations. Lossy links delay only some round trips, and rarely all those of one examination.
type tripLog struct {
	slowAt      map[segue.NodeID]time.Time // the last slow round trip to each witness
	connectedAt time.Time                  // when a witness last reached another quickly
	troubledAt  time.Time                  // when one last did not
}

// diagnose adds an examination, and returns why this node's links are lossy, or "".
func (l *tripLog) diagnose(hearings []hearing, now time.Time) string {
	recent := func(at time.Time) bool { return now.Sub(at) < lossWindow }

	if l.slowAt == nil {
		l.slowAt = map[segue.NodeID]time.Time{}
	}

	maps.DeleteFunc(l.slowAt, func(_ segue.NodeID, at time.Time) bool { return !recent(at) })

	for _, h := range hearings {
		if !h.timely() {
			l.slowAt[h.witness] = now
		}

		if h.connected() {
			l.connectedAt = now
		} else if h.answered {
			l.troubledAt = now
		}
	}

	slowNow := slices.ContainsFunc(hearings, func(h hearing) bool { return !h.timely() })
	if !slowNow || len(l.slowAt) < 2 || !recent(l.connectedAt) || recent(l.troubledAt) {
		return ""
	}

	return fmt.Sprintf("its round trips to several nodes often take over %v, while those reach each other quickly", sickTrip)
}

// suspicious reports whether a slow round trip is still remembered.
func (l *tripLog) suspicious() bool { return len(l.slowAt) > 0 }
