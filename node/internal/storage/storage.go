package storage

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/process"
	"github.com/segue-cluster/segue/node/internal/storage/coldstart"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
	"github.com/segue-cluster/segue/node/internal/storage/persist"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
)

// Config holds the settings of the subsystem.
type Config struct {
	Policy *durable.Policy
	// Store replaces the embedded store; optional.
	Store store.Store
	// Simulated makes the embedded store skip its syncs.
	Simulated bool
	// Missing is set if the node lacks a store that its deployment requires; see [durable.Fitness].
	Missing error
	// Announces is set if the node tells its peers its policy even without a store.
	Announces bool
	// Passivates is set if durable processes may leave memory, which idle ones do after PassivateAfter.
	Passivates     bool
	PassivateAfter time.Duration
	FenceEarly     bool
	// DrivesRollouts is set if the node starts the rollout of its release.
	DrivesRollouts bool
}

// Subsystem holds the components that store state.
type Subsystem struct {
	Policy    *durable.Policy
	Peers     *durable.Peers
	Fitness   *durable.Fitness
	Reserve   *durable.Reserve
	Restorer  *persist.Restorer
	Retainer  *retain.Service
	Rescuer   *recall.Rescuer
	Writer    *durable.Writer  // nil if no kind is durable
	ColdStart *coldstart.Guard // nil if the node has neither a store nor automatic rollouts
	// Flush returns when the store has every acknowledged turn. It is nil if no kind is durable.
	Flush func(context.Context) error

	file      *diskstore.Store // the embedded store, if the node has one
	recovered bool             // it was rebuilt at this start
}

// New opens the store and the retained copies, builds the subsystem, and registers its requests and loops with c.
func New(cfg *Config, checkpoints *checkpoint.Dir, c *core.Subsystem, p *process.Subsystem) (*Subsystem, error) {
	s := &Subsystem{Policy: cfg.Policy, Peers: &durable.Peers{}, Reserve: &durable.Reserve{}}

	target, err := s.openStore(cfg, c)
	if err != nil {
		return nil, err
	}

	s.Peers.Introduced(c.Cluster.ID(), cfg.Introduce(map[string][]byte{}))
	s.Fitness = &durable.Fitness{Cluster: c.Cluster, Peers: s.Peers, Missing: cfg.Missing}
	s.addCopies(checkpoints, c, p)

	if cfg.Missing != nil {
		c.Log.Error("this node stays unready", "reason", cfg.Missing)
	}

	if target != nil {
		s.addWriter(cfg, target, c, p)
	}

	// A release that is deployed while no other node runs must be able to read the store, and must first run the
	// before_move hook of an automatic rollout.
	if target != nil || cfg.DrivesRollouts {
		s.addColdStart(c, p)
	}

	s.addRecall(c, p)

	p.Host.Durable = s.DurableKinds()
	p.Host.Admit = func(kindName string) error { return cmp.Or(c.Memory.AdmitProcess(), s.Reserve.AdmitProcess(kindName)) }

	if err := errors.Join(s.Retainer.Open(), s.checkOwner()); err != nil {
		s.Close()

		return nil, err
	}

	return s, nil
}

// addCopies builds the components for checkpoints and retained copies.
func (s *Subsystem) addCopies(checkpoints *checkpoint.Dir, c *core.Subsystem, p *process.Subsystem) {
	s.Restorer = &persist.Restorer{
		Dir:     checkpoints,
		Cluster: c.Cluster,
		Host:    p.Host,
		Images:  c.Images,
		Log:     c.Log,
		Started: c.Lifecycle.Started,
	}
	s.Retainer = retain.New(retain.Config{
		Cluster:     c.Cluster,
		Host:        p.Host,
		Images:      c.Images,
		Lifecycle:   c.Lifecycle,
		Memory:      c.Memory,
		Peers:       c.Peers,
		Checkpoints: checkpoints,
		DataDir:     c.DataDir,
		Log:         c.Log,
		Synced:      s.synced,
		Failing:     c.Failing,
	})

	retain.OpAdmitted.Handle(c.Mux, s.Retainer.ServeAdmitted)
	retain.OpRetained.Handle(c.Mux, s.Retainer.Serve)

	c.AddTask("restore", func(ctx context.Context) error { return s.Restorer.Finish(ctx, c.Lifecycle) })
	c.AddLoop(s.Retainer.Run)
}

// addWriter builds the components that only a node with a store has.
func (s *Subsystem) addWriter(cfg *Config, target store.Store, c *core.Subsystem, p *process.Subsystem) {
	if volume, ok := target.(durable.Volume); ok {
		s.Reserve = &durable.Reserve{Volume: volume, Policy: s.Policy, Log: c.Log}
		p.Host.AdmitWrite = s.Reserve.AdmitWrite
	}

	w := durable.NewWriter(durable.Config{
		Store:      target,
		Reserve:    s.Reserve,
		Policy:     s.Policy,
		Peers:      s.Peers,
		Cluster:    c.Cluster,
		Host:       p.Host,
		Kinds:      c.Kinds.Kinds,
		Images:     c.Images,
		Lifecycle:  c.Lifecycle,
		Retainer:   s.Retainer,
		Requests:   c.Peers,
		Offers:     c.Offers,
		Fatal:      c.Fatal,
		Log:        c.Log,
		DataDir:    c.DataDir,
		FenceEarly: cfg.FenceEarly,
	})
	w.Committed = c.Metrics.ObserveStore(w.Lag, w.Fault)
	w.Repaired = c.Metrics.ObserveRepairs(durable.FromMemory, durable.FromPeer, durable.FromFile)
	s.Writer, s.Flush = w, w.Flush

	if s.file != nil {
		c.Metrics.ObserveStoreSize(s.file.Size)
	}

	addPassivation(cfg, w, c, p)
	durable.OpTwin.HandleFrom(c.Mux, w.ServeTwin)
	c.AddTask("store", w.Run)

	if s.recovered {
		w.Repaired(durable.FromFile)
	}

	if s.Policy.Storage == ownership.StorageLocal {
		c.AddPassiveLoop(w.Scrub)
	}
}

func (s *Subsystem) addColdStart(c *core.Subsystem, p *process.Subsystem) {
	s.ColdStart = coldstart.New(coldstart.Config{
		Release:   c.Name.Release,
		Cluster:   c.Cluster,
		Manifest:  p.Host.Manifest(),
		Kinds:     c.Kinds.Kinds,
		Images:    c.Images,
		Lifecycle: c.Lifecycle,
		Readiness: c.Readiness,
		Store:     s.Writer,
		Log:       c.Log,
	})

	if s.Writer != nil {
		c.Lifecycle.MayLoad = s.ColdStart.Lifted()
	}

	c.AddLoop(s.ColdStart.Run)
}

// addRecall builds the components that restore a process from its mirror or its store after a hang.
func (s *Subsystem) addRecall(c *core.Subsystem, p *process.Subsystem) {
	service := &recall.Service{Cluster: c.Cluster, Host: p.Host, Offers: c.Offers, Lifecycle: c.Lifecycle, Peers: c.Peers}
	s.Rescuer = recall.NewRescuer(service, s.Writer, c.Log, c.CallTimeout, c.HandoffTimeout)

	recall.OpRecall.Handle(c.Mux, service.Serve)
	c.AddLoop(s.Rescuer.Run)
}
