// Package ticker is a workload, with its checker, for event streams and for presence (a process's list of
// connected clients). One process numbers its events, and clients follow them through gateways.
package ticker

import (
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const (
	kindName   = "ticker"
	streamName = "ticks"
	key        = "1"
	retained   = 2000
	grace      = 15 * time.Second
)

// Path is the stream's path at a gateway. In version 1, each event has its number in the field N.
const Path = "/v1/streams/" + kindName + "/" + key + "/" + streamName

type (
	firstEvent  struct{ N uint64 }
	secondEvent struct{ Number uint64 }

	totals struct{ Events, Joined, Left uint64 }

	state[E any] struct {
		Totals  totals
		Log     node.EventLog[E]
		Members node.Members
	}
)

// First returns the kind as the older release defines it.
func First(options ...node.KindOption) node.Kind {
	return define(schema.MustDefine[state[firstEvent]](kindName, 1), nil, func(n uint64) firstEvent { return firstEvent{n} }, options)
}

// Second returns the kind as the newer release defines it, with the event's field N renamed to Number.
func Second(options ...node.KindOption) node.Kind {
	const note = "Spell out the number."

	rename := schema.Rename("N", "Number")

	return define(schema.MustDefine[state[secondEvent]](kindName, 2, schema.Lens(1, note, node.EachEvent("Log", rename))),
		[]schema.Part{schema.Lens(1, note, rename)}, func(n uint64) secondEvent { return secondEvent{n} }, options)
}

func define[E any](def *schema.Kind[state[E]], steps []schema.Part, event func(uint64) E, options []node.KindOption) node.Kind {
	ticks := node.DeclareStream[E](def, streamName, node.MessageSteps(steps...))

	return node.NewKind(def, append(options,
		ticks.In(func(s *state[E]) *node.EventLog[E] { return &s.Log }, node.Retention{Count: retained}),
		node.Presence(func(s *state[E]) *node.Members { return &s.Members },
			grace, func(_ *node.Turn, s *state[E], c node.PresenceChange) error {
				if c.Left {
					s.Totals.Left++
				} else {
					s.Totals.Joined++
				}

				return nil
			}),
		node.On("tick", func(t *node.Turn, s *state[E], _ struct{}) (totals, error) {
			s.Totals.Events++

			return s.Totals, ticks.Append(t, s, event(s.Totals.Events))
		}))...)
}
