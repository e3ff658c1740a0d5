package durable

import (
	"context"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/notes"
)

// sharesAll reports whether every acknowledged write of the node is in the shared store.
func (p *Policy) sharesAll() bool {
	for _, level := range p.Kinds {
		if level != handoff.Sync {
			return false
		}
	}

	return p.Storage == ownership.StorageShared
}

// declareReplaceable keeps [notes.Replaceable] current for this incarnation.
func (w *Writer) declareReplaceable(ctx context.Context) error {
	if !w.FenceEarly || !w.Policy.sharesAll() {
		return nil
	}

	var uniform bool

	w.Cluster.Table(func(t *ownership.Table) { uniform = w.Peers.shareAll(t) })

	return notes.Replaceable.Of(w.Cluster.Inc()).Set(ctx, w.Cluster, uniform && !w.Lifecycle.Driver().Incomplete())
}

// shareAll reports whether no host can hand over state that the shared store lacks. The note
// follows this with a delay, so it is withdrawn as soon as such a host exists. A host whose policy
// is unknown has no connection to this node.
func (p *Peers) shareAll(t *ownership.Table) bool {
	for _, s := range t.All() {
		if s.OwnerInc != t.Members[s.Owner].Inc {
			return false // its next start may restore a checkpoint
		}
	}

	for id, m := range t.Members {
		if !m.Hosting || (m.Fenced && !t.Owns(id)) {
			continue
		}

		policy := p.of(id)
		if m.Storage() != ownership.StorageShared || (policy != nil && !policy.sharesAll()) {
			return false
		}
	}

	return true
}
