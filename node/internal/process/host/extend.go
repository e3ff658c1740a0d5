package host

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/incident"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Kind returns the kind of the process.
func (t *Turn) Kind() *kind.Kind { return t.p.kind }

// Writable reports whether the handler is still running, and is not a query.
func (t *Turn) Writable() bool { return !t.reads && !t.returned }

// HasTimer reports whether a timer is set.
func (t *Turn) HasTimer(id string) bool { return t.armed(id) }

// Incidents returns the recent incidents of the node's processes.
func (t *Turn) Incidents() *incident.Log { return &t.h.Incidents }

// NoteEviction lets the turn change the stamp of evictions, and reports false if the turn may not write.
func (t *Turn) NoteEviction() bool {
	if t.permit("Evict") {
		t.ensureExtras().evicted = true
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

	res := x.h.runHandler(x.process(), &e, x.token, &execution{})
	if res.Refusal != "" {
		return handoff.Reply{}, segue.FromCode(res.Refusal, res.Detail)
	}

	return res.Reply, nil
}
