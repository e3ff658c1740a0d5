package gates

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/paired"
)

// packedEnds counts the processes of a kind that have ended on a node. It is part of the wire format.
type packedEnds struct {
	Shards []byte `msgpack:"s"`           // by handlers, since the node's start
	Early  uint64 `msgpack:"e,omitempty"` // see [paired.Endings]; since its trial began
}

// endsReading holds the unpacked ends of a node.
type endsReading struct {
	runs  paired.Reading
	early map[string]uint64
}

func (ev *Evaluator) packEnds() map[string]packedEnds {
	packed := map[string]packedEnds{}

	for name, c := range ev.Ends {
		packed[name] = packedEnds{Shards: c.Read().Shards.Pack(), Early: ev.EarlyExpiries(name)}
	}

	return packed
}

func unpackEnds(packed map[string]packedEnds) (endsReading, error) {
	r := endsReading{runs: paired.Reading{}, early: map[string]uint64{}}

	for name, p := range packed {
		shards, err := paired.Unpack(p.Shards)
		if err != nil {
			return r, fmt.Errorf("ends of kind %s: %w", name, err)
		}

		r.runs[name], r.early[name] = paired.Runs{Shards: shards}, p.Early
	}

	return r, nil
}

// An endsSampler feeds the members' counts to a [paired.Endings]. The zero value is ready to use.
type endsSampler struct {
	paired.Endings

	history paired.Reading                          // of the old release, at the first complete sample
	last    map[segue.Incarnation]paired.Reading    // of the members that answered in the previous sample
	moved   [2][]bool                               // by shard, before the previous sample and before this one
	early   map[segue.Incarnation]map[string]uint64 // also of members that have left
}

// locate notes which shards are no control: the old release does not run them, or is about to give them up.
func (s *endsSampler) locate(t *ownership.Table, ro *ownership.Rollout) {
	moved := make([]bool, len(t.Shards))
	for i := range t.Shards {
		owner := t.Members[t.Shards[i].Owner]
		moved[i] = owner.Release != ro.From || owner.Fenced || owner.Suspended || t.Members[t.Shards[i].Assigned].Release == ro.To
	}

	s.moved = [2][]bool{s.moved[1], moved}
}

// sample adds the members' reports. Ends count only if every owner has reported them for the same second.
func (s *endsSampler) sample(ro *ownership.Rollout, members []member, reports []report) {
	last, complete := s.last, len(s.moved[0]) > 0
	increase := map[string]paired.Reading{ro.From: {}, ro.To: {}}
	history := paired.Reading{}

	s.last = map[segue.Incarnation]paired.Reading{}

	for i, m := range members {
		r := reports[i].total.ends
		s.last[m.Inc] = r.runs

		if m.Release == ro.To {
			s.addEarly(m.Inc, r.early)
		} else if s.history == nil {
			history.AddIncrease(nil, r.runs)
		}

		if len(r.runs) > 0 && len(last[m.Inc]) > 0 {
			increase[m.Release].AddIncrease(last[m.Inc], r.runs)
		} else if m.owner {
			complete = false
		}
	}

	if !complete {
		return
	}

	if s.history == nil {
		s.history = history
	}

	moved := slices.Clone(s.moved[1])
	for i := range moved {
		moved[i] = moved[i] || s.moved[0][i]
	}

	s.Advance(s.history, increase[ro.From], increase[ro.To], moved)
}

// addEarly takes a member's total, because most early expiries come with the arrival of a shard, maybe before the first sample.
func (s *endsSampler) addEarly(inc segue.Incarnation, early map[string]uint64) {
	if len(early) == 0 {
		return
	}

	if s.early == nil {
		s.early, s.Early = map[segue.Incarnation]map[string]uint64{}, map[string]uint64{}
	}

	for name, n := range early {
		s.Early[name] += n - min(n, s.early[inc][name])
	}

	s.early[inc] = early
}
