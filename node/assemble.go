package node

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/node/internal/calls"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/metrics"
	"github.com/segue-cluster/segue/node/internal/operate"
	"github.com/segue-cluster/segue/node/internal/operate/sampler"
	"github.com/segue-cluster/segue/node/internal/process"
	"github.com/segue-cluster/segue/node/internal/release"
	"github.com/segue-cluster/segue/node/internal/storage"
)

// open creates the cluster and the subsystems. It closes what it has opened if it fails.
func (n *Node) open() error {
	shared, err := n.coreConfig()
	if err != nil {
		return err
	}

	stored := n.storageConfig(shared)

	if err := n.openCluster(shared, stored); err != nil {
		return err
	}

	if err := n.assemble(shared, stored); err != nil {
		return errors.Join(err, n.cluster.Close())
	}

	return nil
}

// assemble builds each subsystem from those below it. The cluster exists, but does not run yet.
func (n *Node) assemble(shared *core.Config, stored *storage.Config) error {
	checkpoints, err := checkpoint.Open(n.cfg.DataDir, n.cluster.ID(), n.log)

	// The siblings are checked before the store creates a file that would count as state.
	if err := errors.Join(err, cmp.Or(n.guardSiblings(), n.guardFormation())); err != nil {
		return err
	}

	c := core.New(shared, n.cluster)
	p := process.New(process.Config{MirrorEmpty: n.cfg.mirrorsEmptyShards(), PackIdle: n.cfg.PackIdle, Span: n.turnSpan}, c)

	s, err := storage.New(stored, checkpoints, c, p)
	if err != nil {
		return err
	}

	n.core = c
	n.process = p
	n.storage = s
	n.calls = calls.New(calls.Config{Caller: n.caller, Durable: s.DurableKinds(), Flush: s.Flush}, c, p)
	n.release = release.New(n.releaseConfig(s), c, p)
	n.operate = operate.New(n.operateConfig(), operate.Below{Core: c, Process: p, Storage: s, Calls: n.calls, Release: n.release})

	c.Metrics.Registry.MustRegister(metrics.DroppedLogLines(n.droppedLogLines))
	c.AddTask("settings", n.reloadOnHangup)
	c.AddLoop(n.warnOfIgnoredShards)
	c.AddLoop(n.occupyDataDir)

	if n.cfg.NotifySocket != "" {
		c.AddTask("notify", n.notify)
	}

	err = errors.Join(
		n.cluster.Handle(transport.RPC, n.calls.ServeRPC),
		n.cluster.Handle(transport.Handoff, c.Lifecycle.ServeHandoff),
		n.cluster.Handle(transport.HTTP, n.release.Passed.Serve),
	)
	if err != nil {
		s.Close()
	}

	return err
}

func (n *Node) coreConfig() (*core.Config, error) {
	registry, err := registryOf(n.cfg.Kinds)
	if err != nil {
		return nil, err
	}

	governor := newGovernor(&n.cfg)
	governor.Processors = memlimit.NewProcessors(runQueueOf(&n.cfg))

	if n.cfg.NoCPUAdmission {
		governor.Processors.MeasureOnly()
	}

	return &core.Config{
		Name:           n.name,
		Kinds:          kind.NewSet(definitions(n.cfg.Kinds)),
		Options:        n.cfg.kindOptions(),
		Registry:       registry,
		Memory:         governor,
		Time:           clustertime.New(n.cfg.WallClock, n.cfg.Clock),
		Clock:          n.cfg.Clock,
		Log:            n.log,
		DataDir:        n.cfg.DataDir,
		CallTimeout:    n.cfg.CallTimeout,
		HandoffTimeout: n.cfg.HandoffTimeout,
		DrainTimeout:   n.cfg.DrainTimeout,
		LatencyBudget:  n.cfg.LatencyBudget,
		RehearsalOnly:  n.cfg.rehearsalOnly != "",
		Jobs:           job.Runner{Background: &n.background, Closing: n.closing, Log: n.log},
		Fatal:          n.fatal,
		Failing:        &n.failing,
	}, nil
}

// kindOptions describes the kinds, with the node's defaults applied.
func (c Config) kindOptions() map[string]kind.Options {
	options, policy := map[string]kind.Options{}, c.policy()
	for _, k := range definitions(c.Kinds) {
		options[k.Name] = k.Options(policy.Of(k.Name))
	}

	return options
}

func newGovernor(cfg *Config) *memlimit.Governor {
	if cfg.Memory != nil {
		return memlimit.NewGovernor(memlimit.Func(cfg.Memory))
	}

	return memlimit.NewGovernor(memlimit.NewProgram())
}

// runQueueOf returns the source of a node's readings of the scheduler. A node on a simulated network has none,
// unless that network provides them.
func runQueueOf(cfg *Config) func() runqueue.Reading {
	switch network := cfg.Network.(type) {
	case nil:
		return new(runqueue.Meter).Read
	case runqueue.Simulated:
		return network.RunQueue()
	}

	return nil
}

// syncOf returns the operation by which a node measures its disk, or nil. As in [runQueueOf], a simulated network must provide it.
func syncOf(cfg *Config) func(context.Context) error {
	if cfg.DataDir == "" {
		return nil
	}

	switch network := cfg.Network.(type) {
	case nil:
		return sampler.SyncIn(cfg.DataDir)
	case sampler.SimulatedDisk:
		return network.Sync
	}

	return nil
}

// drivesRollouts reports whether a node starts the rollout of its release.
func (c Config) drivesRollouts() bool {
	return c.AutoRollout && len(c.Kinds) > 0 && c.missingStore() == nil
}

func (n *Node) storageConfig(shared *core.Config) *storage.Config {
	_, simulated := n.cfg.Network.(fsync.Needless)
	cfg := &storage.Config{
		Policy:         n.cfg.policy(),
		Store:          n.cfg.Store,
		Simulated:      simulated,
		Missing:        n.cfg.missingStore(),
		Announces:      n.cfg.Durability != "",
		Passivates:     n.cfg.PassivateAfter > 0 || shared.Memory.Usage().Limit > 0,
		PassivateAfter: n.cfg.PassivateAfter,
		FenceEarly:     n.cfg.FenceEarly,
		DrivesRollouts: n.cfg.drivesRollouts(),
	}
	cfg.ListPassiveKinds(shared.Kinds, n.cfg.Release)

	return cfg
}

func (n *Node) releaseConfig(s *storage.Subsystem) *release.Config {
	cfg := &release.Config{
		ChecksAnswers:       !n.cfg.AutoRollout && slices.Contains(n.cfg.Rollout.Gates, admin.GateAnswers),
		TakesTraffic:        n.cfg.Rollout.Traffic,
		GateCredentialsFile: n.cfg.GateCredentialsFile,
		ChangedRoutes:       n.cfg.ChangedRoutes,
		Hooks:               n.cfg.RolloutHooks.actions(),
		HookTimeout:         cmp.Or(n.cfg.RolloutHooks.Timeout, DefaultHookTimeout),
		HookTokenFile:       n.cfg.RolloutHooks.TokenFile,
		Webhook:             n.cfg.webhook(),
		Connections:         func() int { return n.connLimiter.Open() },
		Stored:              release.Stored{Checkpointed: s.Restorer.Latest(), Refusal: s.Peers.Refusal, Describe: s.Describe},
	}

	space := n.cfg.backupPolicy().Space
	cfg.Stored.Space = func() (free, total int64) { return space(n.cfg.DataDir) }

	if n.cfg.drivesRollouts() {
		cfg.Policy = new(n.cfg.Rollout.policy())
	}

	if s.ColdStart != nil { // the interface must not hold a nil pointer
		cfg.Stored.ColdStart = s.ColdStart
	}

	if s.Writer != nil {
		cfg.Stored.Versions = s.Writer.StoredVersions
	}

	return cfg
}

func (n *Node) operateConfig() *operate.Config {
	return &operate.Config{
		Zone:           n.cfg.Zone,
		Machine:        n.cfg.Machine,
		Terms:          n.cfg.terms(),
		SuccessorWait:  n.cfg.SuccessorWait,
		Ephemeral:      n.cfg.EphemeralDataDir,
		Checkpoint:     n.cfg.checkpoints(),
		CheckpointDir:  n.cfg.checkpointDir(),
		Backups:        n.cfg.backupPolicy(),
		Protection:     n.cfg.protection(),
		Sync:           syncOf(&n.cfg),
		Trace:          n.trace,
		Leave:          n.beginLeave,
		NotifyStopping: n.notifyStopping,
	}
}
