package core

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/node/internal/core/ahead"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/major"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/metrics"
	"github.com/segue-cluster/segue/node/internal/core/parking"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/pending"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
)

// Config holds the settings that several subsystems need, and the parts that exist before the cluster.
type Config struct {
	Name     segue.NodeName
	Kinds    kind.Set
	Registry *schema.Registry
	Memory   *memlimit.Governor
	Time     *clustertime.Clock
	Clock    func() int64
	Log      *slog.Logger

	DataDir        string
	CallTimeout    time.Duration
	HandoffTimeout time.Duration
	DrainTimeout   time.Duration
	LatencyBudget  time.Duration
	// RehearsalOnly is set for a node that only holds restored processes, and must not change them.
	RehearsalOnly bool

	// Jobs ties work that outlasts a request to the life of the node.
	Jobs job.Runner
	// Options describes each of the Kinds.
	Options map[string]kind.Options
	// Fatal sets Failing, and ends the node without a drain.
	Fatal   func(error)
	Failing *atomic.Bool
}

// Catalog returns the versions of the messages that this release defines.
func (c *Config) Catalog() peer.Catalog {
	catalog := peer.Catalog{Release: c.Name.Release, Heads: map[string]schema.Version{}, Options: c.Options}

	c.Kinds.EachMessage(func(kindName, message string, version schema.Version) {
		catalog.Heads[peer.MessageName(kindName, message)] = version
	})

	return catalog
}

// Contract returns what this release offers its callers.
func (c *Config) Contract() *contract.Contract {
	return contract.New(c.Name.Release, c.Catalog().Heads, c.Registry.Manifests(), contract.StepsOf(c.Registry))
}

// Subsystem holds the shared components of a node.
type Subsystem struct {
	Config

	Cluster   *cluster.Cluster
	Metrics   *metrics.Metrics
	Readiness *readiness.Latch
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Catalogs  *peer.Catalogs
	Contracts *peer.Contracts
	Ahead     *ahead.Mover
	Consent   *major.Consent
	Images    *image.Codec
	Pending   *pending.Table
	Offers    *bulk.Offers
	Parked    *parking.Registry
	// Mux has the handlers of the requests from other nodes.
	Mux *peer.Mux

	tasks []Task
}

// New builds the shared components on a cluster that does not run yet.
func New(cfg *Config, cl *cluster.Cluster) *Subsystem {
	peers := &peer.Client{Name: cfg.Name, Cluster: cl, Registry: cfg.Registry}
	consent := &major.Consent{Cluster: cl, Release: cfg.Name.Release}

	s := &Subsystem{
		Config:    *cfg,
		Cluster:   cl,
		Metrics:   metrics.New(),
		Readiness: readiness.NewLatch(cfg.Name.Release, cfg.Log),
		Lifecycle: &lifecycle.State{
			Cluster: cl,
			Clock:   cfg.Clock,
			Time:    cfg.Time.Instant,
			Started: make(chan struct{}),
			Stopped: make(chan struct{}),
		},
		Peers:    peers,
		Catalogs: peer.NewCatalogs(cfg.Catalog(), peers),
		Consent:  consent,
		Images: &image.Codec{
			Kinds:       cfg.Kinds.ImageKinds(),
			Now:         cfg.Clock,
			Time:        cfg.Time.Instant,
			TrimResidue: peers.TrimResidue,
			PatchBudget: func() int64 { return image.PatchBudget(cfg.Memory.Limit()) },
			Consent:     consent,
		},
		Pending: pending.NewTable(),
		Offers:  &bulk.Offers{},
		Parked:  &parking.Registry{},
		Mux:     &peer.Mux{},
	}

	expediter := ahead.NewExpediter(peers, s.Lifecycle.Driver)
	ahead.OpExpedite.Handle(s.Mux, expediter.Serve)

	s.Contracts = &peer.Contracts{Own: cfg.Contract()}
	s.Ahead = ahead.NewMover(cl, s.Contracts, expediter, cfg.Clock, cfg.Log, s.Metrics.CountDroppedFields)
	s.Images.Drop = s.Ahead.Drop
	s.Pending.Memory = s.Memory.Requests

	s.AddTask("cluster", cl.Run)
	s.AddPassiveLoop(func(ctx context.Context) { s.Memory.Run(ctx, s.Log) })
	s.AddPassiveLoop(s.Memory.Processors.Run)
	s.AddLoop(s.Catalogs.Run)
	s.AddLoop(s.Ahead.Follow)
	s.AddLoop(s.Ahead.Run)
	s.AddLoop(expediter.Run)
	s.AddLoop((&major.Recorder{Consent: consent, Own: cfg.Registry.Manifests(), ManifestsOf: peers.KnownManifests, Log: cfg.Log}).Run)

	return s
}

// Introduced records the entries with which another node has introduced itself.
func (s *Subsystem) Introduced(id segue.NodeID, entries map[string][]byte) {
	s.Images.Met(entries[peer.ExtManifests])
	s.Peers.Introduced(id, entries)
	s.Catalogs.Introduced(id, entries)
	s.Contracts.Introduced(id, entries)
}

// ServePeer answers a request from another node, once this one has started.
func (s *Subsystem) ServePeer(ctx context.Context, from segue.NodeID, request []byte) ([]byte, error) {
	if err := s.Lifecycle.WaitFor(ctx, peer.Timeout/2); err != nil {
		return nil, fmt.Errorf("node %s has not started yet: %w", s.Name, err)
	}

	return s.Mux.Serve(ctx, from, request)
}
