package release

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/process"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/approval"
	"github.com/segue-cluster/segue/node/internal/release/autorollout"
	"github.com/segue-cluster/segue/node/internal/release/gates"
	"github.com/segue-cluster/segue/node/internal/release/hijack"
	"github.com/segue-cluster/segue/node/internal/release/hooks"
	"github.com/segue-cluster/segue/node/internal/release/order"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
	"github.com/segue-cluster/segue/node/internal/release/replay"
	"github.com/segue-cluster/segue/node/internal/release/resources"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
	"github.com/segue-cluster/segue/node/internal/release/traffic"
	"github.com/segue-cluster/segue/node/internal/release/traffic/link"
)

// Config holds the settings of the subsystem.
type Config struct {
	// Policy is set if the node starts the rollout of its release.
	Policy *autorollout.Policy
	// ChecksAnswers is set if the node evaluates the gate "answers" before it turns ready, without a rollout.
	ChecksAnswers bool
	// TakesTraffic is set if the node takes clients from other nodes as the target of a rollout.
	TakesTraffic        bool
	GateCredentialsFile string
	// ChangedRoutes holds the reason for each entry point that this release intends to succeed less often.
	ChangedRoutes map[string]string

	Hooks         map[admin.Hook]hooks.Action
	HookTimeout   time.Duration
	HookTokenFile string
	Webhook       hooks.Endpoint

	// Connections counts the open connections of the gateway and of the service's server.
	Connections func() int
	Stored      Stored
}

// Stored describes the state that the node has on disk.
type Stored struct {
	// Checkpointed is the incarnation whose checkpoint the node will restore, or 0.
	Checkpointed segue.Incarnation
	// ColdStart is nil if the node has neither a store nor a [Config].Policy.
	ColdStart preflight.ColdStart
	// Versions is nil without a store. See [preflight.Config].
	Versions func(context.Context, segue.ShardID, func(segue.Address, schema.Version)) error
	Describe func(*ownership.Profile)
	Space    func() (free, total int64)
	Refusal  func(t *ownership.Table, from, to *ownership.Member) error
}

// Subsystem holds the components that judge releases. It is complete after [Subsystem.Connect].
type Subsystem struct {
	Preflight *preflight.Checker
	Compat    *preflight.Compatibility
	Approval  *approval.Guard
	Order     *order.Planner
	Gates     *gates.Evaluator
	Routes    *routestats.Stats
	Passed    *traffic.Receiver
	Hooks     *hooks.Service
	Rollouts  *autorollout.Driver // nil without a Policy

	// Hijacked is set once the node serves HTTP.
	Hijacked atomic.Pointer[hijack.Tracker]

	answers *preflight.AnswersCheck // nil without ChecksAnswers
}

// New builds the subsystem, and registers its requests and loops with c.
func New(cfg *Config, c *core.Subsystem, p *process.Subsystem) *Subsystem {
	s := &Subsystem{Routes: &routestats.Stats{IsSecondTry: link.IsSecondTry, ClientOf: traffic.ClientOf}}

	s.Passed = &traffic.Receiver{Enabled: cfg.TakesTraffic, Accepted: func() error { return accepted(c) }}
	s.Passed.Budget.Bytes = func() int { return traffic.BudgetUnder(c.Memory.Limit()) }

	s.Preflight = newPreflight(&cfg.Stored, c, p)
	s.Gates = s.newGates(cfg, c, p)
	s.Hooks = newHooks(cfg, c)
	s.addReadiness(cfg, c, p)
	s.addOrder(cfg, c)

	return s
}

// accepted returns why a check or rollout keeps the node unready, unless its release has all clients. The target of an undo
// has them before it turns ready, and the undone release no longer answers any.
func accepted(c *core.Subsystem) error {
	err := c.Readiness.Err()
	if err != nil {
		c.Cluster.Table(func(t *ownership.Table) {
			if traffic.HasAllClients(t, c.Name.Release) {
				err = nil
			}
		})
	}

	return err
}

// An Operator carries out what this subsystem decides.
type Operator interface {
	autorollout.Backend

	// CheckAnswers evaluates the gate "answers" for a release.
	CheckAnswers(ctx context.Context, release string, progress func(admin.Rehearsal)) (passed bool, err error)
}

// Connect completes the subsystem with the components above it, before the node runs. The function explain adds to a
// reason whatever keeps shards from moving, and fit returns why the node cannot serve passed clients.
func (s *Subsystem) Connect(operator Operator, explain func(reason string) string, fit func() error) {
	s.Passed.Fit = fit

	if s.answers != nil {
		s.answers.Evaluate = operator.CheckAnswers
	}

	if s.Rollouts != nil {
		s.Rollouts.Backend, s.Rollouts.Explain = operator, explain
	}
}

// addReadiness builds the components that keep a joining node unready until its release is accepted.
func (s *Subsystem) addReadiness(cfg *Config, c *core.Subsystem, p *process.Subsystem) {
	s.Approval = &approval.Guard{
		Release:   c.Name.Release,
		Automatic: cfg.Policy != nil,
		Kinds:     slices.Collect(maps.Keys(c.Kinds.Kinds)),
		Cluster:   c.Cluster,
		Host:      p.Host,
		Catalogs:  c.Catalogs,
		Lifecycle: c.Lifecycle,
		Readiness: c.Readiness,
		Log:       c.Log,
	}
	s.Compat = &preflight.Compatibility{
		Approval:  s.Approval,
		Set:       c.Kinds,
		Name:      c.Name,
		Cluster:   c.Cluster,
		Host:      p.Host,
		Registry:  c.Registry,
		Parked:    c.Parked,
		Readiness: c.Readiness,
		Lifecycle: c.Lifecycle,
		Peers:     c.Peers,
		Catalogs:  c.Catalogs,
		Preflight: s.Preflight,
		ColdStart: cfg.Stored.ColdStart,
		Log:       c.Log,
	}

	switch {
	case cfg.Policy != nil:
		s.Rollouts = &autorollout.Driver{
			Release:   c.Name.Release,
			Policy:    *cfg.Policy,
			Cluster:   c.Cluster,
			Lifecycle: c.Lifecycle,
			Readiness: c.Readiness,
			Judgement: s.Gates.Judgement,
			Judged:    s.Gates.Judged,
			Visited:   s.Gates.Visited,
			Observed:  s.Gates.Observed,
			Log:       c.Log,
		}
		s.Compat.Review = s.Rollouts.Review

		c.AddLoop(s.Rollouts.Run)
		c.AddLoop(func(ctx context.Context) {
			if c.Lifecycle.Wait(ctx) == nil {
				s.Approval.Keep(ctx, cfg.Stored.ColdStart.Inherited)
			}
		})
	case cfg.ChecksAnswers:
		s.answers = &preflight.AnswersCheck{Approval: s.Approval}
		s.Compat.Review = s.answers.Review

		c.AddLoop(s.answers.Run)
	}

	preflight.OpWaiver.HandleFrom(c.Mux, s.Compat.ServeWaiver)
	preflight.OpStranded.Handle(c.Mux, s.Compat.ServeStranded)

	c.AddTask("compatibility", s.Compat.Task(cfg.Stored.Checkpointed))
	c.AddLoop(s.Approval.RunTrial)
}

func newPreflight(stored *Stored, c *core.Subsystem, p *process.Subsystem) *preflight.Checker {
	replays := replay.NewRunner(p.Host, c.Kinds, c.Images)
	p.Host.InReplay = replays.Intercept
	p.Host.Observe(replays.Observer())

	checker := preflight.NewChecker(preflight.Config{
		Cluster:        c.Cluster,
		Host:           p.Host,
		Kinds:          c.Kinds.Kinds,
		Names:          c.Kinds.Names,
		Registry:       c.Registry,
		Images:         c.Images,
		Offers:         c.Offers,
		Stats:          p.Stats,
		Replays:        replays,
		Memory:         c.Memory,
		Lifecycle:      c.Lifecycle,
		Peers:          c.Peers,
		Catalogs:       c.Catalogs,
		Consent:        c.Consent,
		Time:           c.Time,
		DrainTimeout:   c.DrainTimeout,
		LatencyBudget:  c.LatencyBudget,
		StoredVersions: stored.Versions,
		DescribeStore:  stored.Describe,
		DiskSpace:      stored.Space,
		StoreRefusal:   stored.Refusal,
	})

	preflight.OpCompare.Handle(c.Mux, checker.ServeCompare)
	preflight.OpCount.Handle(c.Mux, checker.ServeCount)
	preflight.OpRehearse.Handle(c.Mux, checker.ServeRehearse)
	preflight.OpDryRun.HandleFrom(c.Mux, checker.ServeDryRun)
	preflight.OpAnswers.Handle(c.Mux, checker.ServeAnswers)
	preflight.OpReplay.HandleFrom(c.Mux, checker.ServeReplay)
	preflight.OpMeasure.Handle(c.Mux, checker.ServeMeasure)
	preflight.OpUnmeasured.Handle(c.Mux, checker.ServeUnmeasured)
	preflight.OpStored.Handle(c.Mux, checker.ServeStored)
	preflight.OpLoad.Handle(c.Mux, checker.ServeLoad)
	preflight.OpHeadroom.Handle(c.Mux, checker.ServeHeadroom)
	preflight.OpStore.Handle(c.Mux, checker.ServeStore)

	return checker
}

// clients counts the open requests, and the hijacked connections, which may outlive their requests.
func (s *Subsystem) clients() int {
	n := s.Routes.Open()
	if t := s.Hijacked.Load(); t != nil {
		n += t.Open()
	}

	return n
}

func (s *Subsystem) newGates(cfg *Config, c *core.Subsystem, p *process.Subsystem) *gates.Evaluator {
	meter := &resources.Meter{
		Turns:       func() uint64 { return c.Metrics.Turns.Sum().Count() },
		Requests:    s.Routes.Requests,
		Connections: func() int { return cfg.Connections() + s.clients() },
		Processes: func() (sum uint64) {
			for _, count := range c.Lifecycle.Counts() {
				sum += count
			}

			return sum
		},
	}

	p.Host.Observe(host.Observer{Received: func(_ *host.Entry, _ *kind.Handler, timer string, _ *handoff.Body, _ any) {
		if timer != "" {
			meter.TimerFired()
		}
	}})

	ends, reasons := map[string]*paired.Counter{}, map[string]string{}
	maps.Copy(reasons, cfg.ChangedRoutes)

	for name, k := range c.Kinds.Kinds {
		ends[name] = paired.NewCounter()

		if k.ExpiryChange != "" {
			reasons[paired.ExpiryName(name)] = k.ExpiryChange
		}
	}

	p.Host.Observe(host.Observer{
		Ending: func(p *host.Entry, _ any) {
			if p.State != nil {
				ends[p.Addr.Kind].Succeed(p.Shard())
			}
		},
	})

	evaluator := &gates.Evaluator{
		Release:         c.Name.Release,
		Cluster:         c.Cluster,
		Peers:           c.Peers,
		Catalogs:        c.Catalogs,
		Log:             c.Log,
		Runs:            p.Stats.Runs,
		CredentialsFile: cfg.GateCredentialsFile,
		Turns:           func() gate.Turns { return p.Stats.WithHangs(c.Metrics.Turns.Sum()) },
		Counters:        p.Stats.ShardCounters,
		Ends:            ends,
		EarlyExpiries:   func(name string) uint64 { return p.Host.Trial().EarlyExpiries(name) },
		Routes:          s.Routes,
		Declared:        gates.Declare(reasons, s.Preflight.Replays.Changes()),
		Meter:           meter,
	}

	gates.OpTurns.Handle(c.Mux, evaluator.ServeTurns)
	gates.OpRuns.Handle(c.Mux, evaluator.ServeRuns)
	gates.OpGates.Handle(c.Mux, evaluator.ServeVerdict)
	c.AddTask("gates", evaluator.Run)

	return evaluator
}

func newHooks(cfg *Config, c *core.Subsystem) *hooks.Service {
	service := &hooks.Service{
		Name:      c.Name,
		Cluster:   c.Cluster,
		Lifecycle: c.Lifecycle,
		Peers:     c.Peers,
		Log:       c.Log,
		Actions:   cfg.Hooks,
		Timeout:   cfg.HookTimeout,
		TokenFile: cfg.HookTokenFile,
	}
	webhook := &hooks.Webhook{Cluster: c.Cluster, Lifecycle: c.Lifecycle, Log: c.Log, Endpoint: cfg.Webhook}

	hooks.OpHooks.Handle(c.Mux, service.ServeOffer)
	c.AddLoop(service.Run)
	c.AddLoop(webhook.Run)

	return service
}
