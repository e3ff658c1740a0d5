// Package rewrite counts stored processes by schema version and stores outdated ones again. It also deletes
// shelves: the states that a rollout across a schema.Restart has set aside for an undo.
package rewrite

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/major"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// askTimeout limits a request that a peer can answer without finishing a scan.
const askTimeout = 4 * time.Second

// Config holds the dependencies of a [Service].
type Config struct {
	Cluster   *cluster.Cluster
	Durable   map[string]bool // the kinds that this node stores
	Withhold  func(kind.Cause, *kind.Withholding)
	Kinds     map[string]*kind.Kind // by name, without aliases
	Names     kind.Names
	Registry  *schema.Registry
	Images    *image.Codec
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Router    *router.Router
	Consent   *major.Consent
	Store     *durable.Writer // nil if no kind is durable
	Log       *slog.Logger
}

// A Service is one node's part in counts and rewrites.
type Service struct {
	Config

	census census
	kept   keptShelves
}

// New returns a service that has counted nothing yet.
func New(cfg Config) *Service {
	s := &Service{Config: cfg}
	s.census.wanted, s.census.shards = make(chan struct{}, 1), map[segue.ShardID]shardCount{}
	s.kept.counts = map[sweptShard]uint64{}

	return s
}

// Run counts stored processes and deletes obsolete shelves in the background until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if s.Lifecycle.Wait(ctx) != nil {
		return
	}

	var group sync.WaitGroup

	group.Go(func() { s.runCensus(ctx) })
	group.Go(func() { s.withholdRetired(ctx) })
	s.runSweeps(ctx)
	group.Wait()
}

// An ownerPeriod identifies a period in which no other node has changed a shard's stored state.
type ownerPeriod struct {
	epoch   segue.Epoch
	session segue.SessionID
}

// ownerPeriodOf reports false unless this node owns the shard, has loaded it and is not moving it.
func (s *Service) ownerPeriodOf(shard segue.ShardID) (t ownerPeriod, owned bool) {
	s.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		v := r.View()
		t, owned = ownerPeriod{v.Epoch, v.LastSession}, r.Role() == handoff.Owner && !r.Loading()
	})

	return t, owned
}

// refuseInRollout returns an error until the current rollout, including its bake, has ended.
func (s *Service) refuseInRollout() (err error) {
	s.Cluster.Table(func(t *ownership.Table) {
		if ro, active := t.Active(); active {
			err = fmt.Errorf("rollout %d is %s; finalize or abort it first: %w", ro.Revision, ro.Phase, segue.ErrRefused)
		}
	})

	return err
}

// hostSchemas returns the manifests of each member that can own shards, now or after its restart.
func (s *Service) hostSchemas(ctx context.Context) ([][]schema.Manifest, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	var hosts []ownership.Member

	s.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if m.Hosting && (!m.Fenced || t.Awaited(id)) {
				hosts = append(hosts, m)
			}
		}
	})

	return peer.All(ctx, hosts, func(ctx context.Context, _ int, m ownership.Member) ([]schema.Manifest, error) {
		if m.Release == s.Consent.Release && len(s.Kinds) > 0 {
			return s.Registry.Manifests(), nil
		}

		return s.Peers.ManifestsOf(ctx, m.Node)
	})
}
