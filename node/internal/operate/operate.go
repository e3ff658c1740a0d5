package operate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/text/remedy"
	"github.com/segue-cluster/segue/node/internal/calls"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/operate/api"
	"github.com/segue-cluster/segue/node/internal/operate/archive"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
	"github.com/segue-cluster/segue/node/internal/operate/collector"
	"github.com/segue-cluster/segue/node/internal/operate/dataplane"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
	"github.com/segue-cluster/segue/node/internal/operate/health"
	"github.com/segue-cluster/segue/node/internal/operate/rewrite"
	"github.com/segue-cluster/segue/node/internal/operate/sampler"
	"github.com/segue-cluster/segue/node/internal/operate/shutdown"
	"github.com/segue-cluster/segue/node/internal/operate/unblock"
	"github.com/segue-cluster/segue/node/internal/process"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/statescan"
	"github.com/segue-cluster/segue/node/internal/release"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
	"github.com/segue-cluster/segue/node/internal/storage"
)

// Config holds the settings of the subsystem.
type Config struct {
	Zone, Machine string
	Terms         remedy.Terms
	SuccessorWait time.Duration
	Ephemeral     bool // the data directory is deleted with the node
	// Checkpoint is set if a stop of all nodes keeps their state. CheckpointDir is "" if no kind needs a checkpoint for that.
	Checkpoint    bool
	CheckpointDir string
	Backups       archive.Policy
	// Protection is the part of the node's answer to [api.OpProtection] that follows from its settings.
	Protection forecast.Protection
	// Sync syncs the disk of the data directory, to measure it. It is nil if there is none.
	Sync func(context.Context) error

	// Trace is called once, for the handoff driver.
	Trace func() handoff.Trace
	// Leave begins the drain, and NotifyStopping is called when a drain begins.
	Leave          func()
	NotifyStopping func(context.Context)
}

// Below holds the other subsystems.
type Below struct {
	Core    *core.Subsystem
	Process *process.Subsystem
	Storage *storage.Subsystem
	Calls   *calls.Subsystem
	Release *release.Subsystem
}

// Subsystem holds the components that serve operators and move state.
type Subsystem struct {
	API     *api.Backend
	Backups *backup.Service
	Archive *archive.Keeper
	Health  *health.Checker
	Plane   *dataplane.Plane
	Drainer *shutdown.Drainer

	cfg   *Config
	below Below
}

// New builds the subsystem, registers its requests and loops with core, and connects the subsystems below to it.
func New(cfg *Config, b Below) *Subsystem {
	c := b.Core

	s := &Subsystem{cfg: cfg, below: b, Backups: newBackups(b)}
	checkpoint := &health.CheckpointCheck{
		Dir:       cfg.CheckpointDir,
		Lifecycle: c.Lifecycle,
		Free:      c.Cluster.DiskFree,
		Measure:   (&statescan.Total{Host: b.Process.Host}).Measure,
		Log:       c.Log,
	}

	s.Archive = newArchive(cfg.Backups, c, s.Backups, checkpoint.Needed)
	s.Plane, s.Drainer = newDataPlane(cfg, b)
	s.Drainer.HandOverBackups = s.Archive.HandOver
	s.Health = &health.Checker{
		Cluster:   c.Cluster,
		Kinds:     c.Kinds.Kinds,
		Memory:    c.Memory,
		Lifecycle: c.Lifecycle,
		Storage:   b.Storage.Writer,
		Fitness:   b.Storage.Fitness,
		Approval:  b.Release.Approval,
		Terms:     cfg.Terms,
	}

	rewriter := newRewriter(b)
	monitor := newMonitor(b, s.Backups, rewriter, checkpoint)
	unblocker := &unblock.Service{
		Host:      b.Process.Host,
		Lifecycle: c.Lifecycle,
		Rescuer:   b.Storage.Rescuer,
		Monitor:   monitor,
		Log:       c.Log,
	}
	monitor.Sources = append(monitor.Sources, unblocker.Source())
	c.AddLoop(unblocker.Run)
	c.AddLoop(s.Drainer.Declare)

	s.Plane.Sampler = newSampler(cfg, b)
	s.API = newAPI(b, rewriter, unblocker, monitor, s.Plane.Sampler)
	s.API.Archive = s.Archive
	b.Release.Connect(s.API, unblocker.Explain, s.Health.FitForTrial)

	api.OpLeave.HandleFrom(c.Mux, s.serveLeave)
	api.OpProtection.Handle(c.Mux, s.serveProtection)
	s.addGauges()

	return s
}

func newBackups(b Below) *backup.Service {
	c, h := b.Core, b.Process.Host

	backups := &backup.Service{
		Cluster:    c.Cluster,
		Names:      c.Kinds.Names,
		Images:     c.Images,
		Operator:   b.Process.Operator,
		Lifecycle:  c.Lifecycle,
		Peers:      c.Peers,
		Router:     b.Calls.Router,
		Log:        c.Log,
		Barrier:    backup.Barrier{Peers: c.Peers},
		Passivates: h.Passivates,
		Expected:   b.Release.Preflight.Expected,
		Flush:      b.Storage.Flush,
		Memory:     c.Memory,
	}

	b.Calls.Outbox.Barrier = backups.Barrier.Deliver
	b.Storage.Retainer.Compare = backups.Compare
	h.Observe(host.Observer{Staged: backups.Staged.Note})

	b.Release.Preflight.OpenFeed = func(ctx context.Context) preflight.Feed {
		if feed := backups.OpenFeed(ctx); feed != nil {
			return feed
		}

		return nil
	}

	backup.OpBackup.HandleFrom(c.Mux, backups.Serve)

	return backups
}

func newArchive(policy archive.Policy, c *core.Subsystem, backups *backup.Service, checkpointBytes func() uint64) *archive.Keeper {
	if space := policy.Space; !policy.Mounted { // the next checkpoint has the first claim to the data directory
		policy.Space = func(path string) (free, total int64) {
			free, total = space(path)

			return free - int64(checkpointBytes()), total
		}
	}

	keeper := archive.New(archive.Config{
		Policy: policy, Cluster: c.Cluster, Lifecycle: c.Lifecycle, Peers: c.Peers, Backups: backups, Log: c.Log,
	})
	backups.Safeguard, backups.Restored = keeper.Safeguard, keeper.Restored

	archive.OpArchive.Handle(c.Mux, keeper.Serve)
	c.Metrics.Registry.MustRegister(collector.Backups(keeper.Status))
	c.AddPassiveLoop(keeper.Run)

	return keeper
}

func newRewriter(b Below) *rewrite.Service {
	c := b.Core

	rewriter := rewrite.New(rewrite.Config{
		Cluster:   c.Cluster,
		Kinds:     c.Kinds.Kinds,
		Names:     c.Kinds.Names,
		Registry:  c.Registry,
		Images:    c.Images,
		Durable:   b.Storage.DurableKinds(),
		Withhold:  b.Process.Host.Withhold,
		Lifecycle: c.Lifecycle,
		Peers:     c.Peers,
		Router:    b.Calls.Router,
		Consent:   c.Consent,
		Store:     b.Storage.Writer,
		Log:       c.Log,
	})

	b.Storage.Retainer.Shelved = rewriter.Kept
	b.Process.Host.Register(rewriter.Command())

	rewrite.OpCensus.Handle(c.Mux, rewriter.ServeCensus)
	rewrite.OpRewrite.Handle(c.Mux, rewriter.ServeSlice)
	c.AddLoop(rewriter.Run)

	return rewriter
}

// newDataPlane builds the components that move state between nodes.
func newDataPlane(cfg *Config, b Below) (*dataplane.Plane, *shutdown.Drainer) {
	c, stored := b.Core, b.Storage
	h := b.Process.Host

	plane := &dataplane.Plane{
		Rights:         b.Release.Approval.Follow,
		Cluster:        c.Cluster,
		Host:           h,
		Kinds:          c.Kinds.Kinds,
		Restorer:       stored.Restorer,
		Writer:         stored.Writer,
		Retainer:       stored.Retainer,
		Memory:         c.Memory,
		Lifecycle:      c.Lifecycle,
		Watches:        b.Calls.Watches,
		Log:            c.Log,
		HandoffTimeout: c.HandoffTimeout,
		LatencyBudget:  c.LatencyBudget,
		Trace:          cfg.Trace,
		Fatal:          c.Fatal,
		Outboxes:       b.Calls.Surveyor.Latest,
		Blocked:        stored.Rescuer.Blocked,
		Limits:         b.Process.Limiter.Limits(h.LimitsOf),
	}

	h.Token = plane.Token
	c.Memory.LastResort = plane.LastResort

	if stored.Writer != nil {
		stored.Writer.Token = plane.StoreToken
	}

	c.AddTask("data", plane.Run)

	return plane, &shutdown.Drainer{
		Name:           c.Name,
		Cluster:        c.Cluster,
		Host:           h,
		Restorer:       stored.Restorer,
		Writer:         stored.Writer,
		Lifecycle:      c.Lifecycle,
		Rescuer:        stored.Rescuer,
		Plane:          plane,
		Log:            c.Log,
		DrainTimeout:   c.DrainTimeout,
		SuccessorWait:  cfg.SuccessorWait,
		DataDir:        c.DataDir,
		Ephemeral:      cfg.Ephemeral,
		KeepState:      cfg.Checkpoint,
		NotifyStopping: cfg.NotifyStopping,
	}
}

// newMonitor builds the monitor of stalled work, with its sources.
func newMonitor(b Below, backups *backup.Service, rewriter *rewrite.Service, check *health.CheckpointCheck) *health.Monitor {
	c, h := b.Core, b.Process.Host

	deferred := &health.Deferred{StillDue: h.StillDue}
	monitor := &health.Monitor{Cluster: c.Cluster, Lifecycle: c.Lifecycle, Peers: c.Peers, Sources: []health.Source{
		{Name: "activations", Stalled: b.Calls.Probation.Stalled},
		{Name: "calls", Stalled: b.Calls.Router.Refusals.Stalled},
		check.Source(),
		health.ClockSkew(c.Time),
		{Name: "disk", Stalled: b.Storage.Reserve.Warning},
		{Name: "outboxes", Stalled: b.Calls.Outbox.Stalled},
		{Name: "restore", Stalled: backups.Stalled},
		{Name: "sizes", Stalled: b.Process.Limiter.Unwritable.Stalled},
		{Name: "timers", Stalled: deferred.Stalled},
		{Name: "turns", Stalled: b.Process.Stats.Stalled},
		{Name: "versions", Stalled: rewriter.Stalled},
	}}

	h.Observe(host.Observer{Deferred: deferred.Note})
	c.Metrics.Registry.MustRegister(collector.CheckpointGauges(check.Needed, check.Problem)...)

	health.OpStalls.HandleFrom(c.Mux, monitor.Serve)
	c.AddLoop(monitor.Run)
	c.AddLoop(check.Run)

	return monitor
}

func newSampler(cfg *Config, b Below) *sampler.Sampler {
	c := b.Core
	service := &sampler.Sampler{
		Cluster: c.Cluster, Peers: c.Peers, Processors: c.Memory.Processors, Zone: cfg.Zone, Sync: cfg.Sync, Log: c.Log,
	}

	if w := b.Storage.Writer; w != nil && !w.Store.Shared() {
		service.Store = func() fitness.Condition {
			condition := fitness.Condition{Stores: true, StoreLag: w.Lag(), ReadLag: w.ReadLag(), LastCommit: w.LastCommit()}
			if err := errors.Join(w.Fault(), w.Reserve.AdmitShard()); err != nil {
				condition.StoreFault = err.Error()
			}

			return condition
		}
	}

	sampler.OpReading.HandleFrom(c.Mux, service.ServeReading)
	sampler.OpTestify.HandleFrom(c.Mux, service.Testify)
	c.AddLoop(service.Run)

	return service
}

func newAPI(b Below, rewriter *rewrite.Service, unblocker *unblock.Service, monitor *health.Monitor, slow *sampler.Sampler) *api.Backend {
	c := b.Core

	backend := &api.Backend{
		Rewriter:  rewriter,
		Name:      c.Name,
		Cluster:   c.Cluster,
		Kinds:     c.Kinds.Kinds,
		Names:     c.Kinds.Names,
		Host:      b.Process.Host,
		Operator:  b.Process.Operator,
		Stats:     b.Process.Stats,
		Lifecycle: c.Lifecycle,
		Peers:     c.Peers,
		Router:    b.Calls.Router,
		Caller:    b.Calls.Gateway,
		Scanner:   b.Calls.Scanner,
		Outbox:    b.Calls.Outbox,
		Preflight: b.Release.Preflight,
		Compat:    b.Release.Compat,
		Answers:   &preflight.AnswersGate{Preflight: b.Release.Preflight, Runner: c.Jobs},
		Gates:     b.Release.Gates,
		Hooks:     b.Release.Hooks,
		Unblock:   unblocker,
		Sampler:   slow,
		Jobs:      c.Jobs,
		Log:       c.Log,
		DataDir:   c.DataDir,
		Closing:   c.Jobs.Closing,
		Stalls:    monitor.Reasons,
	}

	api.OpFaultCounts.HandleFrom(c.Mux, backend.ServeFaultCounts)
	api.OpFaults.Handle(c.Mux, backend.ServeFaults)
	api.OpRank.Handle(c.Mux, backend.ServeRank)
	api.OpDeadSenders.Handle(c.Mux, backend.ServeDeadSenders)
	c.AddLoop(backend.WatchTrouble)

	return backend
}

// serveLeave begins the drain at an operator's request, which any node may relay.
func (s *Subsystem) serveLeave(ctx context.Context, from segue.NodeID, q *api.LeaveRequest) (*api.LeaveResponse, error) {
	c := s.below.Core
	if q.Inc != c.Cluster.Inc() {
		return nil, fmt.Errorf("%s has restarted since the request: %w", c.Name, segue.ErrRefused)
	}

	c.Log.InfoContext(ctx, "leave requested by an operator", "asked", c.Peers.NameOf(from))
	s.cfg.Leave()

	return &api.LeaveResponse{}, nil
}
