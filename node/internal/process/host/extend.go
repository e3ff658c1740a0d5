package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/incident"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Kind returns the kind of the process.
func (t *Turn) Kind() *kind.Kind { return t.p.kind }

// Writable reports whether the handler is still running, and is not a query.
func (t *Turn) Writable() bool { return !t.reads && !t.returned }

// HasTimer reports whether a timer is set, and is not merely kept for a rollback.
func (t *Turn) HasTimer(id string) bool {
	if _, changed := t.peekExtras().set[id]; !changed {
		if note, own := t.h.keptHere(t.p, id); own && note.wait == 0 {
			return false
		}
	}

	return t.armed(id)
}

// Incidents returns the recent incidents of the node's processes.
func (t *Turn) Incidents() *incident.Log { return &t.h.Incidents }

// NoteEviction changes the stamp [image.Eviction], and reports false if the turn may not write.
func (t *Turn) NoteEviction() bool {
	t.p.mu.Lock()
	defer t.p.mu.Unlock()

	if t.permit("Evict") {
		t.p.Restamp(image.Eviction)
	}

	return t.Writable()
}

// Withheld returns an error if this release must not serve the process.
func (x Process) Withheld() error { return x.h.withheld.Why(x.Addr.Kind) }

// Query runs the handler of a query within the turn of a command that reads.
func (x Process) Query(body handoff.Body, want uint32) (handoff.Reply, error) {
	e, req := *x.Effect, *x.Effect.Request
	req.Body, req.Want = body, want
	e.Request = &req

	res := x.h.runHandler(x.process(), &e, x.token, &measurement{})
	if res.Refusal != "" {
		return handoff.Reply{}, segue.FromCode(res.Refusal, res.Detail)
	}

	return res.Reply, nil
}
