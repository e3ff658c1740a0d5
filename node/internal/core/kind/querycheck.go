package kind

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// CheckingQueries returns a copy of k that reports each query that changes the state. It encodes
// the state twice for each query, so it is meant for tests.
func (k *Kind) CheckingQueries(report func(error)) *Kind {
	c := *k
	c.Handlers, c.byType = maps.Clone(k.Handlers), maps.Clone(k.byType)

	for name, h := range k.Handlers {
		if !h.Query {
			continue
		}

		checked := *h
		checked.run = func(t Turn, state, message any) (any, error) {
			if t.OnCopy() {
				return h.run(t, state, message)
			}

			before, unencodable := k.State.Encode(state)
			reply, err := h.run(t, state, message)

			if unencodable == nil {
				k.reportChange(h, before, state, report)
			}

			return reply, err
		}

		c.Handlers[name] = &checked
		if c.byType[h.typ] == h {
			c.byType[h.typ] = &checked
		}
	}

	return &c
}

func (k *Kind) reportChange(query *Handler, before []byte, state any, report func(error)) {
	after, err := k.State.Encode(state)
	if err != nil {
		report(fmt.Errorf("query %q of kind %s left a state that cannot be encoded: %w", query.CurrentName(), k.Name, err))

		return
	}

	var fields []string
	for _, m := range schema.Mismatches(k.State.Schema, k.State.Head(), before, after) {
		fields = append(fields, cmp.Or(m.Path, "the whole value"))
	}

	if len(fields) > 0 {
		report(fmt.Errorf("query %q of kind %s changed the state (%s); a failover or handoff can lose the change: "+
			"remove it, or register the handler with node.Declare or node.On", query.CurrentName(), k.Name, strings.Join(fields, ", ")))
	}
}
