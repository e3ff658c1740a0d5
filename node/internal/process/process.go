package process

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/metrics"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/process/operator"
	"github.com/segue-cluster/segue/node/internal/process/repack"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
	"github.com/segue-cluster/segue/node/internal/process/unpark"
)

// Config holds the settings of the subsystem.
type Config struct {
	// MirrorEmpty is set if shards need a mirror before they have a process.
	MirrorEmpty bool
	// PackIdle packs idle states without waiting for memory pressure.
	PackIdle bool
	// Span begins the span of a turn whose caller has one.
	Span func(caller string, t *host.Turn, message string) host.Span
}

// Subsystem holds the host and the components that extend it.
type Subsystem struct {
	Host     *host.Host
	Stats    *turnstats.Stats
	Operator *operator.Service
	Limiter  *repack.Limiter
	Packer   *repack.Packer
	Unpark   *unpark.Service
}

// New builds the subsystem, and registers its requests and loops with c.
func New(cfg Config, c *core.Subsystem) *Subsystem {
	h := newHost(cfg, c)

	s := &Subsystem{
		Host:  h,
		Stats: turnstats.New(h, c.Kinds, c.Cluster.Shards, c.Clock, c.Log),
		Operator: &operator.Service{
			Kinds:  c.Kinds.Kinds,
			Images: c.Images,
			Offers: c.Offers,
			Driver: h.Driver,
			Fetch:  c.Peers.FetchInTurn,
			Memory: c.Memory.Requests,
		},
		Limiter: repack.NewLimiter(c.Memory, c.Kinds.Kinds, h, c.Log),
		Packer:  &repack.Packer{Host: h, Memory: c.Memory, Eager: cfg.PackIdle, Started: c.Lifecycle.Started},
		Unpark: &unpark.Service{
			Cluster:   c.Cluster,
			Parked:    c.Parked,
			Schemas:   c.Registry,
			Manifests: c.Peers.ManifestsOf,
			Processes: c.Lifecycle.Count,
			Decoded:   h.Decoded,
			Started:   c.Lifecycle.Started,
			Log:       c.Log,
		},
	}

	s.Operator.AdmitCopy = s.Limiter.AdmitCopy
	h.AdmitTurn = s.Limiter.AdmitTurn
	h.AdmitHandler = c.Ahead.AdmitTurn
	s.Stats.Rollout = c.Ahead
	h.Arrived = s.Limiter.Arrived
	h.Created = s.Limiter.Created
	h.Observe(s.Stats.Observer())
	h.Observe(s.Packer.Observer())
	h.Register(s.Operator.Commands()...)

	peer.OpChunk.Handle(c.Mux, h.ServeChunk)

	c.AddTask("idle packing", s.Packer.Run)
	c.AddTask("unpark", s.Unpark.Run)
	c.AddLoop(h.RunTimers)
	c.AddSweep(func(time.Time) {
		c.Cluster.Table(h.SweepPlans)

		if c.Lifecycle.Driver() != nil {
			h.Sweep()
		}
	})

	return s
}

// newHost builds the host, with the hooks that need only core.
func newHost(cfg Config, c *core.Subsystem) *host.Host {
	h := host.New(host.Config{
		Kinds:    c.Kinds,
		Registry: c.Registry,
		Images:   c.Images,
		Pending:  c.Pending,
		Offers:   c.Offers,
		Parked:   c.Parked,
		Clock:    c.Clock,
		Log:      c.Log,

		MirrorEmpty: cfg.MirrorEmpty,
	})

	h.Release = c.Name.Release
	h.Span = cfg.Span
	h.Everywhere = func(kindName, message string) bool {
		return c.Lifecycle.Driver() != nil && c.Catalogs.Everywhere(peer.MessageName(kindName, message))
	}

	for _, k := range c.Kinds.Kinds {
		k.Held = h.Holding
	}

	limitConcurrency(&h.Hooks, c.Memory.Processors, c.Kinds.Funcs)
	countFailures(&h.Hooks, c.Metrics)

	if c.RehearsalOnly { // the processes must stay as they were restored from the backup
		h.Withhold(kind.RehearsalOnly, &kind.Withholding{
			Kinds: slices.Collect(maps.Keys(c.Kinds.Kinds)),
			Why:   fmt.Errorf("this node runs with --rehearsal-only: %w", segue.ErrRefused),
		})
	}

	return h
}

// limitConcurrency gives each function of the service its slots.
func limitConcurrency(hooks *host.Hooks, p *memlimit.Processors, functions int) {
	hooks.Deactivations = p.Slots(memlimit.Awaited) // a call or a move may wait for such a hook
	if hooks.Deactivations == nil {
		return
	}

	hooks.Concurrency = make([]host.Concurrency, functions)

	for i := range hooks.Concurrency {
		hooks.Concurrency[i] = host.Concurrency{Awaited: p.Slots(memlimit.Awaited), Background: p.Slots(memlimit.Background)}
	}
}

// countFailures sets the hooks that count failed timers, sent messages and activations.
func countFailures(hooks *host.Hooks, m *metrics.Metrics) {
	for _, outcome := range [...]host.Failure{host.Retried, host.DeadLettered, host.Dropped} {
		m.Failures.WithLabelValues(string(outcome)) // a series must exist at 0 for its first increase to show
	}

	hooks.TimerFailed = m.Turns.TimerFailed
	hooks.TimerDropped = m.Dropped.WithLabelValues(metrics.DroppedTimer).Inc
	hooks.ActivationDisabled = m.Dropped.WithLabelValues(metrics.DroppedActivation).Inc
	hooks.Failed = func(outcome host.Failure) {
		m.Failures.WithLabelValues(string(outcome)).Inc()

		if outcome == host.DeadLettered {
			m.Dropped.WithLabelValues(metrics.DroppedMessage).Inc()
		}
	}
}
