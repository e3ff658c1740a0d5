package apitest

import (
	"context"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
)

// Events implements [httpapi.Reader].
func (b *Backend) Events(index uint64, resume bool) httpapi.EventReader {
	return &reader{b: b, index: index, resume: resume}
}

// reader reads the events of a Backend. It does not wait: a stream ends with the
// last one.
type reader struct {
	b      *Backend
	index  uint64
	resume bool
}

// Next implements [httpapi.EventReader].
func (r *reader) Next(context.Context) ([]admin.Event, bool) {
	r.b.mu.Lock()
	defer r.b.mu.Unlock()

	var events []admin.Event
	if r.resume && r.index < r.b.c.First {
		events = append(events, admin.Event{Index: r.b.c.First, Type: admin.EventGap, Text: "gone"})
	}

	for _, e := range r.b.c.Events {
		if e.Index > r.index || (e.Hint && !r.resume) {
			events = append(events, e)
		}
	}

	r.index, r.resume = r.b.c.Position.Index, true

	return events, len(events) > 0
}
