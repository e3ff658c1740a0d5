package gates

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// A member is a node that is not fenced.
type member struct {
	ownership.Member

	owner bool // the node owns at least one shard
}

// A sampler adds the increases of the members' counters to the totals of a rollout. The first reading of each
// incarnation therefore adds nothing. The zero value is ready to use.
type sampler struct {
	at   time.Time
	last map[segue.Incarnation]gate.Turns
}

// add returns the totals after a round of readings. A reading is nil if the member did not respond.
func (s *sampler) add(sum totals, ro *ownership.Rollout, members []member, readings []*TurnsResponse, now time.Time) totals {
	if !s.at.IsZero() {
		sum.ElapsedMS += now.Sub(s.at).Milliseconds()
	}

	last := map[segue.Incarnation]gate.Turns{}

	for release, side := range map[string]*TurnsResponse{ro.From: &sum.Old, ro.To: &sum.New} {
		var memory, nodes uint64

		turns := side.turns()

		for i, m := range members {
			if m.Release != release {
				continue
			}

			before, known := s.last[m.Inc]

			switch r := readings[i]; {
			case r != nil:
				last[m.Inc] = r.turns()
				if known {
					turns = turns.Plus(r.turns().Since(before))
				}

				memory, nodes = memory+r.Memory, nodes+min(r.Memory, 1)
			case known:
				last[m.Inc] = before
			}
		}

		*side = turnsResponse(turns, memory/max(nodes, 1))
	}

	s.at, s.last = now, last

	return sum
}
