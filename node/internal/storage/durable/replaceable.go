package durable

import (
	"context"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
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

// declareReplaceable updates the note that lets the leader fence this incarnation as soon as its lease expires.
// That is safe while the shared store has all of the node's state.
func (w *Writer) declareReplaceable(ctx context.Context) error {
	if !w.FenceEarly || !w.Policy.sharesAll() {
		return nil
	}

	var uniform bool

	w.Cluster.Table(func(t *ownership.Table) { uniform = w.Peers.shareAll(t) })

	return notes.Replaceable.Of(w.Cluster.Inc()).Set(ctx, w.Cluster, uniform && !w.Lifecycle.Driver().Incomplete())
}

// shareAll reports whether no host could hand this node state that the shared store lacks. Updating the note takes
// time, so the mere existence of such a host counts, before any handoff. An unknown policy is ignored: that host
// has no connection to this node, and so cannot hand anything over.
func (p *Peers) shareAll(t *ownership.Table) bool {
	for _, s := range t.All() {
		if s.OwnerInc != t.Members[s.Owner].Inc {
			return false // the owner's incarnation has ended, and the next may restore the shard from a checkpoint
		}
	}

	for id, m := range t.Members {
		if !m.Hosting || (m.Fenced && !t.Owns(id)) {
			continue
		}

		policy := p.of(id)
		if m.Storage != ownership.StorageShared || (policy != nil && !policy.sharesAll()) {
			return false
		}
	}

	return true
}
