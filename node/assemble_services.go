package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/operate/api"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
	"github.com/segue-cluster/segue/node/internal/operate/health"
	"github.com/segue-cluster/segue/node/internal/operate/metrics"
	"github.com/segue-cluster/segue/node/internal/operate/rewrite"
	"github.com/segue-cluster/segue/node/internal/operate/unblock"
	"github.com/segue-cluster/segue/node/internal/process/statescan"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
)

// assembleChecks builds the components that judge releases and the health of this node.
func (n *Node) assembleChecks() {
	var coldStart preflight.ColdStart // must not hold a nil pointer
	if n.coldStart != nil {
		coldStart = n.coldStart
	}

	n.preflight = preflight.NewChecker(preflight.Config{
		Cluster:        n.cluster,
		Host:           n.host,
		Kinds:          n.kinds.Kinds,
		Names:          n.kinds.Names,
		Registry:       n.registry,
		Images:         n.images,
		Offers:         n.offers,
		Stats:          n.stats,
		Replays:        n.replays,
		Memory:         n.memory,
		Lifecycle:      n.lifecycle,
		Peers:          n.peers,
		Consent:        n.consent,
		DrainTimeout:   n.cfg.DrainTimeout,
		StoredVersions: n.storage.versions,
		DescribeStore:  n.storage.describe,
		StoreRefusal:   n.storage.peers.Refusal,
	})
	n.compat = &preflight.Compatibility{
		Set:       n.kinds,
		Name:      n.name,
		Cluster:   n.cluster,
		Host:      n.host,
		Registry:  n.registry,
		Parked:    n.parked,
		Readiness: n.readiness,
		Lifecycle: n.lifecycle,
		Peers:     n.peers,
		Catalogs:  n.catalogs,
		Preflight: n.preflight,
		ColdStart: coldStart,
		Log:       n.log,
	}
	n.gates = &gates.Evaluator{
		Cluster:         n.cluster,
		Peers:           n.peers,
		Log:             n.log,
		Runs:            n.stats.Runs,
		CredentialsFile: n.cfg.GateCredentialsFile,
		Turns:           func() gate.Turns { return n.stats.WithHangs(n.metrics.Turns.Sum()) },
		Counters:        n.stats.ShardCounters,
		Routes:          n.routes.Counters,
		Meter:           n.newMeter(),
	}
	n.health = &health.Checker{
		Cluster:   n.cluster,
		Kinds:     n.kinds.Kinds,
		Memory:    n.memory,
		Readiness: n.readiness,
		Lifecycle: n.lifecycle,
		Storage:   n.storage.writer,
		Fitness:   &n.storage.fitness,
		Terms:     n.cfg.terms(),
	}
}

// assembleBackground builds the components that call processes on their own: for backups, rewrites and sent messages.
func (n *Node) assembleBackground() {
	n.backups = &backup.Service{
		Cluster:    n.cluster,
		Names:      n.kinds.Names,
		Images:     n.images,
		Operator:   n.operator,
		Lifecycle:  n.lifecycle,
		Peers:      n.peers,
		Router:     n.router,
		Log:        n.log,
		Barrier:    backup.Barrier{Peers: n.peers},
		Passivates: n.host.Passivates,
		Expected:   n.preflight.Expected,
		Flush:      n.storage.flush,
		Memory:     n.memory,
	}
	n.rewriter = rewrite.New(rewrite.Config{
		Cluster:   n.cluster,
		Kinds:     n.kinds.Kinds,
		Names:     n.kinds.Names,
		Registry:  n.registry,
		Images:    n.images,
		Durable:   n.storage.durableKinds(),
		Withhold:  n.host.Withhold,
		Lifecycle: n.lifecycle,
		Peers:     n.peers,
		Router:    n.router,
		Consent:   n.consent,
		Store:     n.storage.writer,
		Log:       n.log,
	})
	n.outbox = &outbox.Service{
		Cluster:      n.cluster,
		Kinds:        n.kinds.Kinds,
		Host:         n.host,
		Lifecycle:    n.lifecycle,
		Router:       n.router,
		Log:          n.log,
		DeadLettered: n.metrics.Dropped.WithLabelValues(metrics.DroppedMessage).Inc,
		Barrier:      n.backups.Barrier.Deliver,
		Catalogs:     n.catalogs,
	}
	n.surveyor = &outbox.Surveyor{Cluster: n.cluster, Host: n.host, Lifecycle: n.lifecycle, Peers: n.peers, Log: n.log}
	n.probation = outbox.NewProbation(n.router, outbox.NewCrashMarker(n.cfg.DataDir, n.cluster.ID(), n.log), n.log)
	n.messages = outbox.NewScheduler(n.outbox)
	n.retries = outbox.NewDispatcher(n.outbox.RetryTimers)
}

// assembleOperations builds the components that serve operators.
func (n *Node) assembleOperations() {
	n.checkpointCheck = &health.CheckpointCheck{
		Dir:       n.cfg.checkpointDir(),
		Lifecycle: n.lifecycle,
		Free:      n.cluster.DiskFree,
		Measure:   (&statescan.Total{Host: n.host}).Measure,
		Log:       n.log,
	}
	n.monitor = &health.Monitor{Cluster: n.cluster, Lifecycle: n.lifecycle, Peers: n.peers, Sources: []health.Source{
		{Name: "activations", Stalled: n.probation.Stalled},
		{Name: "calls", Stalled: n.router.Refusals.Stalled},
		n.checkpointCheck.Source(),
		health.ClockSkew(n.time),
		{Name: "disk", Stalled: n.storage.reserve.Warning},
		{Name: "restore", Stalled: n.backups.Stalled},
		{Name: "timers", Stalled: n.deferred.Stalled},
		{Name: "turns", Stalled: n.stats.Stalled},
		{Name: "versions", Stalled: n.rewriter.Stalled},
	}}
	n.unblock = &unblock.Service{
		Cluster: n.cluster, Host: n.host, Lifecycle: n.lifecycle, Peers: n.peers, Rescuer: n.rescuer, Monitor: n.monitor, Log: n.log,
	}
	n.hooks = &hooks.Service{
		Name:      n.name,
		Cluster:   n.cluster,
		Lifecycle: n.lifecycle,
		Peers:     n.peers,
		Log:       n.log,
		Actions:   n.cfg.RolloutHooks.actions(),
		Timeout:   cmp.Or(n.cfg.RolloutHooks.Timeout, DefaultHookTimeout),
		TokenFile: n.cfg.RolloutHooks.TokenFile,
	}

	jobs := job.Runner{Background: &n.background, Closing: n.closing, Log: n.log}
	n.api = &api.Backend{
		Rewriter:  n.rewriter,
		Name:      n.name,
		Cluster:   n.cluster,
		Kinds:     n.kinds.Kinds,
		Names:     n.kinds.Names,
		Host:      n.host,
		Operator:  n.operator,
		Stats:     n.stats,
		Lifecycle: n.lifecycle,
		Peers:     n.peers,
		Router:    n.router,
		Caller:    n.gateway,
		Scanner:   n.scanner,
		Outbox:    n.outbox,
		Preflight: n.preflight,
		Compat:    n.compat,
		Answers:   &preflight.AnswersGate{Preflight: n.preflight, Runner: jobs},
		Gates:     n.gates,
		Hooks:     n.hooks,
		Unblock:   n.unblock,
		Jobs:      jobs,
		Log:       n.log,
		DataDir:   n.cfg.DataDir,
		Closing:   n.closing,
		Stalls:    n.monitor.Reasons,
	}
}

// assembleRollouts builds the components with which a node takes part in the rollout of its own release.
func (n *Node) assembleRollouts() {
	var check func(context.Context, string, func(admin.Rehearsal)) (bool, error)
	if !n.cfg.AutoRollout && slices.Contains(n.cfg.Rollout.Gates, admin.GateAnswers) {
		check = n.api.CheckAnswers
	}

	n.passed = &traffic.Receiver{Enabled: n.cfg.Rollout.Traffic, Fit: n.health.FitForTrial}
	n.guard = &preflight.AnswersGuard{
		Release:   n.cfg.Release,
		Cluster:   n.cluster,
		Host:      n.host,
		Readiness: n.readiness,
		Lifecycle: n.lifecycle,
		Log:       n.log,
		Check:     check,
	}

	if n.drivesRollouts() {
		n.rollouts = &autorollout.Driver{
			Release:   n.cfg.Release,
			Policy:    n.cfg.Rollout.policy(),
			Cluster:   n.cluster,
			Lifecycle: n.lifecycle,
			Readiness: n.readiness,
			Backend:   n.api,
			Judgement: n.gates.Judgement,
			Explain:   n.unblock.Explain,
			Stored:    n.coldStart.Previous,
			Log:       n.log,
		}
	}
}
