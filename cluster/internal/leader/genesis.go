package leader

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
	generation, err := w.firstGeneration(ctx)
	if err != nil {
		// The cause is not wrapped, because joining nodes receive this error and exit on some codes.
		err = fmt.Errorf("not forming a cluster until the shared store can be read; check its settings and that it is running: %s: %w",
			err.Error(), segue.ErrRetry)
		w.unformed.Store(&err)
		clock.Pause(ctx, generationRetry)

		return
	}

	w.unformed.Store(nil)

	g := ownership.Genesis{
		Cluster: w.cfg.Keys.Cluster(), Generation: generation, Shards: w.cfg.Shards, Hash: ownership.ShardHash,
		Expect: uint8(max(w.cfg.Expect, 1)),
	}

	_, _ = rand.Read(g.ID[:]) // never fails

	w.local.Yielder.Tracker.Founding(w.local.Yielder.Now(), precedence.ID(g.ID[:]))
	w.propose(ctx, g)
}

// whyUnformed returns the error that keeps this leader from forming the cluster, if any.
func (s *Subsystem) whyUnformed() error {
	if err := s.unformed.Load(); err != nil && s.local.Shards() == 0 {
		return *err
	}

	return nil
}

// firstGeneration returns the generation of a new cluster. A leader without the shared store, such
// as a keeper, asks a peer that has it.
func (s *Subsystem) firstGeneration(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, generationTimeout)
	defer cancel()

	if s.cfg.FirstGeneration != nil {
		return s.cfg.FirstGeneration(ctx)
	}

	var errs []error

	for _, m := range s.local.Gossip.Members() {
		if m.Self || !m.Status.Live() || ownership.StorageOf(m.Start) != ownership.StorageShared {
			continue
		}

		b, err := request.OpGeneration.Ask(ctx, s.local, m.Node, &struct{}{})
		if err == nil {
			return b.First, nil
		}

		errs = append(errs, fmt.Errorf("%s: %w", m.Name, err))
	}

	return 1, errors.Join(errs...)
}

// serveGeneration answers [request.OpGeneration].
func (s *Subsystem) serveGeneration(ctx context.Context, _ segue.NodeID, _ *struct{}) (*request.GenerationBody, error) {
	if s.cfg.FirstGeneration == nil {
		return nil, fmt.Errorf("this node has no shared store: %w", segue.ErrUnsupported)
	}

	first, err := s.firstGeneration(ctx)

	return &request.GenerationBody{First: first}, err
}

// firstOwners returns the hosts that may receive the shards of a new cluster. They have its [firstStorage], because
// other hosts would start stored processes empty. They also hold a lease, so their profiles are known: a shared store
// must be verified as this cluster's, and no host may lack the store that it needs.
func (s *Subsystem) firstOwners(t *ownership.Table) []segue.NodeID {
	storage := firstStorage(t)

	hosts := placement.Eligible(t, func(m *ownership.Member) bool { return m.Storage == storage })
	if storage == ownership.StorageNone {
		hosts = placement.Hosts(t, placement.Any)
	}

	return slices.DeleteFunc(hosts, func(id segue.NodeID) bool {
		m := t.Members[id]
		if !s.live.Leases.Leased(&m, s.cfg.Clock()) {
			return true
		}

		p := s.live.Profiles.Of(&m).Profile // t.Profiles may predate the lease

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
func (s *Subsystem) sharedStoreJoins(t *ownership.Table) bool {
	return firstStorage(t) != ownership.StorageShared && slices.ContainsFunc(s.local.Gossip.Members(), func(m gossip.Member) bool {
		return m.Status.Live() && ownership.StorageOf(m.Start) == ownership.StorageShared && t.Members[m.Node].Start != m.Start
	})
}
