package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/precedence"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

const (
	generationTimeout = 30 * time.Second // for one attempt to learn the first generation
	generationRetry   = time.Second
)

// writeGenesis makes one attempt to append the first entry of a new cluster. It runs on the leader.
func (w *work) writeGenesis(ctx context.Context) {
	generation, err := w.c.firstGeneration(ctx)
	if err != nil {
		// The cause is not wrapped, because joining nodes receive this error and exit on some codes.
		err = fmt.Errorf("not forming a cluster until the shared store can be read; check its settings and that it is running: %s: %w",
			err.Error(), segue.ErrRetry)
		w.c.unformed.Store(&err)
		clock.Pause(ctx, generationRetry)

		return
	}

	w.c.unformed.Store(nil)

	g := ownership.Genesis{
		Cluster: w.c.cfg.Keys.Cluster(), Generation: generation, Shards: w.c.cfg.Shards, Hash: ownership.ShardHash,
		Expect: uint8(max(w.c.cfg.Expect, 1)),
	}

	_, _ = rand.Read(g.ID[:]) // never fails

	w.c.local.Yielder.Tracker.Founding(w.c.local.Yielder.Now(), precedence.ID(g.ID[:]))
	w.propose(ctx, g)
}

// whyUnformed returns the error that keeps this leader from forming the cluster, if any.
func (c *Cluster) whyUnformed() error {
	if err := c.unformed.Load(); err != nil && c.local.Shards() == 0 {
		return *err
	}

	return nil
}

// firstGeneration returns the generation of a new cluster. A leader without the shared store, such
// as a keeper, asks a peer that has it.
func (c *Cluster) firstGeneration(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, generationTimeout)
	defer cancel()

	if c.cfg.FirstGeneration != nil {
		return c.cfg.FirstGeneration(ctx)
	}

	var errs []error

	for _, m := range c.local.Gossip.Members() {
		if m.Self || !m.Status.Live() || ownership.StorageOf(m.Start) != ownership.StorageShared {
			continue
		}

		b, err := request.OpGeneration.Ask(ctx, c.local, m.Node, &struct{}{})
		if err == nil {
			return b.First, nil
		}

		errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
	}

	return 1, errors.Join(errs...)
}

// serveGeneration answers [request.OpGeneration].
func (c *Cluster) serveGeneration(ctx context.Context, _ segue.NodeID, _ *struct{}) (*request.GenerationBody, error) {
	if c.cfg.FirstGeneration == nil {
		return nil, fmt.Errorf("this node has no shared store: %w", segue.ErrUnsupported)
	}

	first, err := c.firstGeneration(ctx)

	return &request.GenerationBody{First: first}, err
}

// firstOwners returns the hosts that may receive the shards of a new cluster. They have its [firstStorage], because
// other hosts would start stored processes empty. They also hold a lease, so their profiles are known: a shared store
// must be verified as this cluster's, and no host may lack the store that it needs.
func (c *Cluster) firstOwners(t *ownership.Table) []segue.NodeID {
	storage := firstStorage(t)

	hosts := placement.Eligible(t, func(m *ownership.Member) bool { return m.Storage == storage })
	if storage == ownership.StorageNone {
		hosts = placement.Hosts(t, placement.Any)
	}

	return slices.DeleteFunc(hosts, func(id segue.NodeID) bool {
		m := t.Members[id]
		if !c.live.Leases.Leased(&m, c.cfg.Clock()) {
			return true
		}

		p := c.live.Profiles.Of(&m).Profile // t.Profiles may predate the lease

		return p.Unverified && (storage == ownership.StorageShared || p.StorageFault != "")
	})
}

// firstStorage returns the type of store on which a new cluster begins: shared if any host has one, or if a former host
// has found processes in one, and otherwise embedded if any host has one.
func firstStorage(t *ownership.Table) ownership.Storage {
	if origin := notes.StoreOrigin.Read(t); origin.Found && !origin.Value.Empty && notes.StoreAdopter.Read(t).Found {
		return ownership.StorageShared
	}

	for _, storage := range [...]ownership.Storage{ownership.StorageShared, ownership.StorageLocal} {
		if len(placement.Eligible(t, func(m *ownership.Member) bool { return m.Storage == storage })) > 0 {
			return storage
		}
	}

	return ownership.StorageNone
}

// sharedStoreJoins reports whether gossip shows a node that is about to bring the first shared store to the cluster.
func (c *Cluster) sharedStoreJoins(t *ownership.Table) bool {
	return firstStorage(t) != ownership.StorageShared && slices.ContainsFunc(c.local.Gossip.Members(), func(m gossip.Member) bool {
		return m.Status.Live() && ownership.StorageOf(m.Start) == ownership.StorageShared && t.Members[m.Node].Start != m.Start
	})
}
