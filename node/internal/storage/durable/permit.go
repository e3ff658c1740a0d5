package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// Storage describes this node's store to the driver.
func (w *Writer) Storage() *handoff.Storage {
	verify := w.verifyCopy
	if w.shared() {
		verify = nil
	}

	return &handoff.Storage{
		Shared: w.shared(), Bound: w.Policy.Bound, Durability: w.Policy.Of, Downgrades: w.Images.Downgrades, Fetch: w.FetchPassive,
		AdaptReplies: w.Images.AdaptStoredReplies, Covers: true, Verify: verify,
		Mirrored: func(kind string) bool { return w.Kinds[kind].Mirrors > 0 },
		Stores: func(peer handoff.Peer) bool {
			p := w.Peers.of(peer.Node)

			return p != nil && p.Storage == w.Policy.Storage
		},
		Differs: func(peer handoff.Peer) bool {
			p := w.Peers.of(peer.Node)

			return p != nil && p.Storage != w.Policy.Storage && p.Storage != ownership.StorageNone
		},
		Inherits: func(peer handoff.Peer, kind string) bool {
			p := w.Peers.of(peer.Node)

			return p != nil && (p.Of(kind) == handoff.Volatile) == (w.Policy.Of(kind) == handoff.Volatile) && w.Images.Inherits(peer, kind)
		},
		KeepsPassive: func(peer handoff.Peer, kind string) bool {
			p := w.Peers.of(peer.Node)
			own, ok := w.Policy.Passive[kind]

			return ok && p != nil && p.Passive[kind] == own
		},
	}
}

// Refusal returns why the state of one member must not go to another, or nil. State may leave a shared store or
// lose its durability only if an operator has asked for that, by an explicit setting or by returning to the former
// release with the storage that it had.
func (p *Peers) Refusal(t *ownership.Table, from, to *ownership.Member) error {
	left := func(ro ownership.Rollout) bool { return ro.From == to.Release && ro.To == from.Release }
	hadMore := func(b notes.Built) bool { return b.Release == to.Release && b.Storage > to.Storage }
	rollback := slices.ContainsFunc(t.Rollouts, left) && !slices.ContainsFunc(notes.Builds.Read(t).Value, hadMore)

	switch {
	case from.Storage == ownership.StorageNone, from.Storage == to.Storage:
		return nil
	case to.Storage == ownership.StorageNone && (rollback || p.of(to.Node) != nil):
		return nil
	case to.Storage == ownership.StorageNone:
		return fmt.Errorf("%s does not store state, but %s does; start it with the same --durability, "+
			"or with an explicit --durability off to give up durability", to.Name, from.Name)
	case to.Storage == ownership.StorageLocal && !rollback:
		return fmt.Errorf("%s uses the embedded store, but %s uses a database; configure that database, "+
			"or leave it with segue backup and segue restore", to.Name, from.Name)
	}

	return nil
}

// Permit implements [handoff.Journal].
func (w *Writer) Permit(ctx context.Context, to handoff.Peer) error {
	var (
		target  ownership.Member
		refusal error
	)

	w.Cluster.Table(func(t *ownership.Table) {
		own := t.Members[w.Cluster.ID()]
		target = t.Members[to.Node]
		refusal = w.Peers.Refusal(t, &own, &target)
	})

	if refusal != nil {
		return refusal
	}

	p := w.Peers.of(to.Node)
	if p == nil && target.Storage != ownership.StorageNone {
		return fmt.Errorf("%s has not described its store yet: %w", target.Name, segue.ErrRetry)
	}

	if w.shared() && target.Storage == ownership.StorageShared {
		if _, err := w.Store.Get(ctx, metaShard, nodeKey(to.Node)); errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("%s is not registered in this node's database; all nodes must use the same one: %w",
				target.Name, segue.ErrRetry)
		}
	}

	for _, kind := range slices.Sorted(maps.Keys(w.Policy.Kinds)) {
		if level := w.Policy.Of(kind); level != handoff.Volatile && (p == nil || p.Of(kind) < level) {
			w.Log.WarnContext(ctx, "handing off to a node with weaker durability", "to", target.Name, "kind", kind)
		}
	}

	return nil
}

// Fitness keeps a new node unready while the owners refuse to hand their state to it.
type Fitness struct {
	Cluster *cluster.Cluster
	Peers   *Peers
	// Missing is set if the node lacks a store that its deployment requires. The node is then never fit, and never a
	// first owner. It still resumes its own shards, and takes over those that no other node can, so that a corrected
	// release finds them.
	Missing error

	fit atomic.Bool // never reset: owners that join later must not take a serving node out of service
}

// Err returns why the node is not fit, or nil.
func (f *Fitness) Err() error { return cmp.Or(f.Missing, f.refused()) }

// refused returns the refusal of an owner, or nil. None applies to a node that has shards of its own to resume.
func (f *Fitness) refused() (refusal error) {
	if f.fit.Load() {
		return nil
	}

	f.Cluster.Table(func(t *ownership.Table) {
		self := t.Members[f.Cluster.ID()]
		if !t.Formed() || self.Inc != f.Cluster.Inc() || !self.Hosting {
			return
		}

		certain, resumes := true, false

		for _, s := range t.All() {
			owner := t.Members[s.Owner]
			resumes = resumes || (s.Owner == self.Node && s.OwnerInc != self.Inc)
			certain = certain && !s.Owner.IsZero() && (owner.Storage == ownership.StorageNone || f.Peers.of(s.Owner) != nil)

			if refusal == nil && !s.Owner.IsZero() {
				refusal = f.Peers.Refusal(t, &owner, &self)
			}
		}

		if resumes {
			refusal = nil
		}

		if resumes || (certain && refusal == nil) {
			f.fit.Store(true)
		}
	})

	return refusal
}
