package node

import (
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/checkpoint"
	"github.com/segue-cluster/segue/node/internal/admission"
	"github.com/segue-cluster/segue/node/internal/api"
	"github.com/segue-cluster/segue/node/internal/backup"
	"github.com/segue-cluster/segue/node/internal/dataplane"
	"github.com/segue-cluster/segue/node/internal/follow"
	"github.com/segue-cluster/segue/node/internal/gates"
	"github.com/segue-cluster/segue/node/internal/gateway"
	"github.com/segue-cluster/segue/node/internal/health"
	"github.com/segue-cluster/segue/node/internal/host"
	"github.com/segue-cluster/segue/node/internal/image"
	"github.com/segue-cluster/segue/node/internal/job"
	"github.com/segue-cluster/segue/node/internal/keyscan"
	"github.com/segue-cluster/segue/node/internal/lifecycle"
	"github.com/segue-cluster/segue/node/internal/memlimit"
	"github.com/segue-cluster/segue/node/internal/metrics"
	"github.com/segue-cluster/segue/node/internal/operator"
	"github.com/segue-cluster/segue/node/internal/outbox"
	"github.com/segue-cluster/segue/node/internal/peer"
	"github.com/segue-cluster/segue/node/internal/persist"
	"github.com/segue-cluster/segue/node/internal/preflight"
	"github.com/segue-cluster/segue/node/internal/presence"
	"github.com/segue-cluster/segue/node/internal/recall"
	"github.com/segue-cluster/segue/node/internal/repack"
	"github.com/segue-cluster/segue/node/internal/router"
	"github.com/segue-cluster/segue/node/internal/shutdown"
	"github.com/segue-cluster/segue/node/internal/statescan"
	"github.com/segue-cluster/segue/node/internal/trial"
	"github.com/segue-cluster/segue/node/internal/turnstats"
	"github.com/segue-cluster/segue/node/internal/unpark"
	"github.com/segue-cluster/segue/node/internal/watch"
)

// plugIn connects the components that extend the host.
func (n *Node) plugIn() {
	n.stats = turnstats.New(n.host, n.host.Set, func() uint32 { return n.cluster.Shards() }, n.cfg.Clock, n.log)
	n.host.Observe(n.stats.Observer())

	n.trials = trial.NewRunner(n.host, n.host.Set, &n.host.Images)
	n.host.Observe(n.trials.Observer())

	n.operator = &operator.Service{
		Kinds: n.host.Kinds, Images: &n.host.Images, Offers: &n.host.Offers, Driver: n.host.Driver, Fetch: n.backups.Fetch,
		Memory: n.memory.Requests,
	}
	n.host.Register(n.operator.Commands()...)
	n.host.Register(follow.Commands()...)
}

// assemble gives each component its dependencies. The cluster exists, but does not run yet.
func (n *Node) assemble(dir *checkpoint.Dir) {
	n.metrics, n.admission = metrics.New(), admission.NewGate(n.cfg.Release, n.log)
	n.lifecycle = lifecycle.State{Cluster: n.cluster, Clock: n.cfg.Clock, Started: make(chan struct{}), Stopped: make(chan struct{})}
	n.peers = peer.Client{Name: n.name, Cluster: n.cluster, Registry: n.host.Registry}
	n.catalogs.Cluster, n.catalogs.Peers = n.cluster, &n.peers

	n.assembleCalls()
	n.assembleState(dir)
	n.assembleOperations()
	n.assembleVersions()
	n.assembleRollouts()
	n.assembleColdStart()
	n.assembleAnswers()
	n.mux = n.peerHandlers()
}

// assembleCalls connects the components that carry requests to processes.
func (n *Node) assembleCalls() {
	n.router = router.Router{
		Name: n.name, Cluster: n.cluster, Kinds: n.host.Kinds, Host: n.host, Pending: n.host.Pending, Lifecycle: &n.lifecycle,
		Peers: &n.peers, Log: n.log, CallTimeout: n.cfg.CallTimeout, Background: &n.background, Caller: n.caller,
		Observe: n.metrics.ObserveCall, Sessions: router.NewSessions(n.cluster.Start()), StripZones: n.host.Images.StripZones,
	}
	n.gateway = gateway.Gateway{
		Memory: n.memory.Requests,
		Names:  n.host.Names, Peers: &n.peers, Router: &n.router, Watches: &n.watches, Observe: n.metrics.ObserveCall,
		Feeds: &n.feeds, Presence: &n.presence,
	}
	n.feeds = follow.Service{Names: n.host.Names, Router: &n.router, Watches: &n.watches, Log: n.log}
	n.presence = presence.Service{Names: n.host.Names, Router: &n.router, Log: n.log}
	n.scanner = keyscan.Scanner{Cluster: n.cluster, Lifecycle: &n.lifecycle, Peers: &n.peers, CallTimeout: n.cfg.CallTimeout}
	n.outbox = outbox.Service{
		Cluster: n.cluster, Kinds: n.host.Kinds, Host: n.host, Lifecycle: &n.lifecycle, Router: &n.router, Log: n.log,
		DeadLettered: n.metrics.Dropped.WithLabelValues(metrics.DroppedMessage).Inc, Barrier: n.backups.Barrier.Deliver,
		Catalogs: n.catalogs,
	}
	n.surveyor = outbox.Surveyor{Cluster: n.cluster, Host: n.host, Lifecycle: &n.lifecycle, Peers: &n.peers, Log: n.log}
	n.probation = outbox.NewProbation(&n.router, outbox.NewCrashMarker(n.cfg.DataDir, n.cluster.ID(), n.log), n.log)
	n.messages, n.retries = outbox.NewDispatcher(n.outbox.Deliver), outbox.NewDispatcher(n.outbox.RetryTimers)
	n.watches = watch.Service{
		Cluster: n.cluster, Lifecycle: &n.lifecycle, Peers: &n.peers, Router: &n.router, CallTimeout: n.cfg.CallTimeout,
	}
	n.watches.Init()
}

// assembleState connects the components that hold and move process state.
func (n *Node) assembleState(dir *checkpoint.Dir) {
	n.host.Images.TrimResidue = n.peers.TrimResidue
	n.host.Images.PatchBudget = image.PatchBudget(n.memory.Usage().Limit)
	n.host.Hooks = host.Hooks{
		Token: n.plane.Token, OutboxReady: n.messages.Notify, RetryTimers: n.retries.Notify, Admit: n.admitProcess,
		Span: n.turnSpan, Recall: n.recall.Fetch, TimerFailed: n.metrics.Turns.TimerFailed,
		TimerDropped: n.metrics.Dropped.WithLabelValues(metrics.DroppedTimer).Inc,
		Release:      n.cfg.Release, SuspectActivation: n.probation.Suspect, CrashMarker: n.probation.Marker, Everywhere: n.everywhere, InTrial: n.trials.Intercept,
		ActivationDisabled: n.metrics.Dropped.WithLabelValues(metrics.DroppedActivation).Inc, Failed: n.metrics.ObserveFailure,
	}
	n.packer = &repack.Packer{Host: n.host}
	n.host.Observe(n.packer.Observer())

	n.checker = &statescan.Checker{Host: n.host, Log: n.log, Started: n.lifecycle.Started}
	n.restorer = persist.Restorer{Dir: dir, Host: n.host, Log: n.log, Started: n.lifecycle.Started}
	n.unpark = &unpark.Service{
		Cluster: n.cluster, Parked: &n.host.Parked, Schemas: n.host.Registry, Manifests: n.peers.ManifestsOf,
		Processes: n.lifecycle.Count, Decoded: n.host.Decoded, Started: n.lifecycle.Started, Log: n.log,
	}
	n.recall = recall.Service{Cluster: n.cluster, Host: n.host, Lifecycle: &n.lifecycle, Peers: &n.peers}
	n.rescuer = recall.NewRescuer(&n.recall, n.log, n.cfg.CallTimeout, n.cfg.HandoffTimeout)
	n.plane = dataplane.Plane{
		Cluster: n.cluster, Host: n.host, Restorer: &n.restorer, Memory: n.memory, Lifecycle: &n.lifecycle,
		Watches: &n.watches, Log: n.log, HandoffTimeout: n.cfg.HandoffTimeout, Trace: n.trace, Fatal: n.fatal,
		Outboxes: n.surveyor.Latest, LatencyBudget: n.cfg.LatencyBudget, Blocked: n.rescuer.Blocked,
	}
	n.drainer = shutdown.Drainer{
		Name: n.name, Cluster: n.cluster, Host: n.host, Restorer: &n.restorer, Lifecycle: &n.lifecycle, Rescuer: n.rescuer,
		Plane: &n.plane, Log: n.log, DrainTimeout: n.cfg.DrainTimeout, DataDir: n.cfg.DataDir, KeepState: n.cfg.Checkpoint,
		NotifyStopping: n.notifyStopping,
	}
}

// assembleOperations connects the components that serve operators.
func (n *Node) assembleOperations() {
	n.preflight = preflight.Checker{
		Cluster: n.cluster, Host: n.host, Stats: n.stats, Trials: n.trials, Memory: n.memory, Lifecycle: &n.lifecycle, Peers: &n.peers,
	}
	n.preflight.StoreRefusal, n.preflight.DrainTimeout = n.storage.peers.Refusal, n.cfg.DrainTimeout
	n.preflight.Init()
	n.compat = preflight.Compatibility{
		Name: n.name, Cluster: n.cluster, Host: n.host, Admission: n.admission, Lifecycle: &n.lifecycle, Peers: &n.peers,
		Catalogs: n.catalogs, Preflight: &n.preflight, Log: n.log,
	}
	n.gates = gates.Evaluator{
		Cluster: n.cluster, Peers: &n.peers, Log: n.log, Runs: n.stats.Runs, CredentialsFile: n.cfg.GateCredentialsFile,
		Turns: func() gate.Turns { return n.stats.WithHangs(n.metrics.Turns.Sum()) }, Counters: n.stats.ShardCounters,
	}
	n.health = health.Checker{
		Cluster: n.cluster, Kinds: n.host.Kinds, Memory: n.memory, Admission: n.admission, Lifecycle: &n.lifecycle,
		Fitness: &n.storage.fitness,
	}

	deferred := &health.Deferred{StillDue: n.host.StillDue}
	n.host.Observe(host.Observer{Deferred: deferred.Note})

	n.monitor = health.Monitor{Cluster: n.cluster, Lifecycle: &n.lifecycle, Peers: &n.peers, Sources: []health.Source{
		{Name: "activations", Stalled: n.probation.Stalled},
		{Name: "calls", Stalled: n.router.Refusals.Stalled},
		{Name: "disk", Stalled: n.storage.reserve.Warning},
		{Name: "restore", Stalled: n.backups.Stalled},
		{Name: "timers", Stalled: deferred.Stalled},
		{Name: "turns", Stalled: n.stats.Stalled},
	}}
	n.backups = backup.Service{
		Cluster: n.cluster, Host: n.host, Lifecycle: &n.lifecycle, Peers: &n.peers, Router: &n.router, Log: n.log,
		Barrier: backup.Barrier{Peers: &n.peers}, Expected: n.preflight.Expected, Memory: n.memory, Operator: n.operator,
	}
	n.host.Observe(host.Observer{Staged: n.backups.Staged.Note})
	n.api = api.Backend{
		Name: n.name, Cluster: n.cluster, Kinds: n.host.Kinds, Names: n.host.Names, Host: n.host, Stats: n.stats,
		Lifecycle: &n.lifecycle, Peers: &n.peers, Router: &n.router, Scanner: &n.scanner, Outbox: &n.outbox,
		Preflight: &n.preflight, Compat: &n.compat, Gates: &n.gates, Log: n.log, DataDir: n.cfg.DataDir,
		Closing: n.closing, Operator: n.operator, Stalls: n.monitor.Reasons,
		Jobs: job.Runner{Background: &n.background, Closing: n.closing, Log: n.log},
	}
	n.metrics.Registry.MustRegister(metrics.DroppedLogLines(n.droppedLogLines))
	n.metrics.Registry.MustRegister(metrics.WaitingGauge(&n.outbox), &metrics.Collector{
		Name: n.name, Cluster: n.cluster, Host: n.host, Checker: n.checker, Unpark: n.unpark, Memory: n.memory, Lifecycle: &n.lifecycle,
		Watches: &n.watches, Plane: &n.plane, Log: n.log, Profile: n.profile, Stats: n.stats, Packed: n.packer.Packed.Load,
	})
}

// profile returns what the leader needs to know to place shards on this node.
func (n *Node) profile() ownership.Profile {
	var p ownership.Profile
	p.Parked = n.unpark.Count()
	p.LowMemory = len(n.host.Kinds) > 0 && n.memory.Headroom() != nil
	n.admission.Describe(&p)
	n.guard.Describe(&p)

	if w := n.storage.writer; w != nil {
		w.Describe(&p)
	}

	n.storage.fitness.Describe(&p)

	u := n.checker.Summary()
	p.Unencodable, p.UnencodableExample = u.Count, u.Example

	p.Zone = n.cfg.Zone
	p.Machine = n.cfg.Machine
	p.ReplacesMirrors = true
	if d := n.lifecycle.Driver(); d != nil {
		p.MayAdopt = d.MayAdopt()
	}

	return p
}

func newMemoryGuard(cfg *Config) *memlimit.Guard {
	if cfg.Memory != nil {
		return memlimit.NewGuard(memlimit.Func(cfg.Memory))
	}

	return memlimit.NewGuard(memlimit.NewProgram())
}
