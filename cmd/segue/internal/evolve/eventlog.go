package evolve

import (
	"strings"
	"sync"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// aroundEvent returns the shape of a [node.EventLog] before and after that of its event.
var aroundEvent = sync.OnceValues(func() (before, after string) {
	type event struct{ Placeholder bool }

	state, _ := schema.ShapeFor[struct{ Log node.EventLog[event] }]() // the type is valid
	fields, _ := state.Fields()
	before, after, _ = strings.Cut(fields["Log"].Shape.String(), "{Placeholder:bool}")

	return before, after
})

// eventOfLog returns the shape of the event, if shape is that of a [node.EventLog].
func eventOfLog(shape string) (event string, ok bool) {
	before, after := aroundEvent()

	event, ok = strings.CutPrefix(shape, before)
	if !ok {
		return "", false
	}

	return strings.CutSuffix(event, after)
}
