package rollout

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Leg lists the moves of one stage of a rollout.
type Leg struct {
	Percent uint8            // percentage of all shards on the target release after the stage
	Moves   []ownership.Move // moves to nodes of the target release
}

// Forecast returns the moves of a rollout that starts now, assuming that every shard moves and
// nothing else changes. It works on a copy of t. Errors are those of [Start].
func Forecast(t *ownership.Table, r Request) ([]Leg, error) {
	start, err := Start(t, r, 0)
	if err != nil {
		return nil, err
	}

	start.StageTime = 0 // waiting between stages does not affect the moves
	t = t.Clone()

	began := t.Apply(t.Index+1, start)
	if err := began.Err(); err != nil {
		return nil, fmt.Errorf("rollout to %s: %w", r.To, err)
	}

	legs := make([]Leg, len(start.Stages))
	for i, percent := range start.Stages {
		legs[i].Percent = percent
	}

	// The loop ends because each round moves a shard or advances the stage or phase. Shards that wait for an
	// outside event, such as those of a dead owner, are omitted.
	for {
		ro, active := t.Active()
		if !active || ro.Revision != began.Revision || ro.Back() {
			break
		}

		leg := &legs[ro.Stage]
		cmds := Step(t, 0)

		for _, cmd := range cmds {
			t.Apply(t.Index+1, cmd)
		}

		arrived, completed := arrive(t, r.To)
		leg.Moves = append(leg.Moves, arrived...)

		if len(cmds)+completed == 0 {
			break
		}
	}

	return legs, nil
}

// arrive simulates the completion of all possible handoffs. It returns the moves that bring a shard to release
// from another release, and the number of all handoffs.
func arrive(t *ownership.Table, release string) (moves []ownership.Move, completed int) {
	for i := range t.Shards {
		s := &t.Shards[i]

		to, ok := t.Members[s.Assigned]
		if !ok || to.Fenced || s.Hold.Reason != "" || !t.Live(s.Owner, s.OwnerInc) {
			continue
		}

		if to.Release == release && t.Members[s.Owner].Release != release {
			moves = append(moves, ownership.Move{Shard: segue.ShardID(i), To: s.Assigned})
		}

		completed++
		s.Owner = s.Assigned
		s.OwnerInc = to.Inc
		s.Assigned = segue.NodeID{}
		s.Session = ownership.Session{}
	}

	return slices.Clip(moves), completed
}
