package calls

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
	"github.com/segue-cluster/segue/node/internal/calls/keyscan"
	"github.com/segue-cluster/segue/node/internal/calls/outbox"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/metrics"
	"github.com/segue-cluster/segue/node/internal/process"
)

// Config holds what the subsystem needs of the node and its storage.
type Config struct {
	// Caller returns the serialized trace context to send with a request, or "".
	Caller func(context.Context) string
	// Durable tells whether each kind is stored, and Flush returns when the store has every acknowledged turn. Both are
	// nil without a store.
	Durable map[string]bool
	Flush   func(context.Context) error
}

// Subsystem holds the components that call processes.
type Subsystem struct {
	Router    *router.Router
	Watches   *watch.Service
	Feeds     *follow.Service
	Presence  *presence.Service
	Scanner   *keyscan.Scanner
	Gateway   *gateway.Gateway
	Outbox    *outbox.Service // its Barrier is set by the subsystem operate
	Surveyor  *outbox.Surveyor
	Probation *outbox.Probation

	core *core.Subsystem
}

// New builds the subsystem, and registers its requests and loops with c.
func New(cfg Config, c *core.Subsystem, p *process.Subsystem) *Subsystem {
	rt := &router.Router{
		Name:        c.Name,
		Cluster:     c.Cluster,
		Kinds:       c.Kinds.Kinds,
		Host:        p.Host,
		Pending:     c.Pending,
		Lifecycle:   c.Lifecycle,
		Peers:       c.Peers,
		Contracts:   c.Contracts,
		Ahead:       c.Ahead,
		Log:         c.Log,
		CallTimeout: c.CallTimeout,
		Background:  c.Jobs.Background,
		Caller:      cfg.Caller,
		Observe:     c.Metrics.ObserveCall,
		Sessions:    router.NewSessions(c.Cluster.Start()),
		Durable:     cfg.Durable,
	}
	scanner := &keyscan.Scanner{Cluster: c.Cluster, Lifecycle: c.Lifecycle, Peers: c.Peers, CallTimeout: c.CallTimeout, Flush: cfg.Flush}

	router.OpWithdraw.Handle(c.Mux, rt.ServeWithdrawal)
	keyscan.OpKeys.Handle(c.Mux, scanner.Serve)
	c.AddSweep(rt.Sessions.Sweep)

	s := &Subsystem{Router: rt, Scanner: scanner, core: c}
	s.addSubscriptions(c, p)
	s.addOutbox(c, p)

	s.Gateway = &gateway.Gateway{
		Memory:         c.Memory.Requests,
		Names:          c.Kinds.Names,
		Peers:          c.Peers,
		Router:         rt,
		Watches:        s.Watches,
		Observe:        c.Metrics.ObserveCall,
		Feeds:          s.Feeds,
		Presence:       s.Presence,
		AdmitFollower:  c.Memory.AdmitFollower,
		CountFollowers: c.Metrics.CountFollowers,
	}

	return s
}

// addSubscriptions builds the components for watches, streams and presence.
func (s *Subsystem) addSubscriptions(c *core.Subsystem, p *process.Subsystem) {
	s.Watches = watch.New(watch.Config{
		Cluster:     c.Cluster,
		Lifecycle:   c.Lifecycle,
		Peers:       c.Peers,
		Router:      s.Router,
		Memory:      c.Memory,
		CallTimeout: c.CallTimeout,
	})
	s.Feeds = &follow.Service{Names: c.Kinds.Names, Router: s.Router, Watches: s.Watches, Memory: c.Memory, Log: c.Log}
	s.Presence = &presence.Service{Names: c.Kinds.Names, Router: s.Router, Log: c.Log}

	p.Host.Observe(presence.Observer(p.Host, c.Kinds.Kinds))
	follow.Register(p.Host, c.Time.Instant)

	watch.OpVersion.HandleFrom(c.Mux, s.Watches.ServeVersion)
	watch.OpChanged.Handle(c.Mux, s.Watches.ServeChanged)
	watch.OpReadNext.Handle(c.Mux, s.Watches.ServeReadNext)

	c.AddLoop(s.Watches.Run)
	c.AddSweep(func(now time.Time) {
		if c.Lifecycle.Driver() != nil {
			s.Watches.Changes.Sweep(now)
		}
	})
}

// addOutbox builds the components that deliver sent messages, and retry work that may have crashed a node.
func (s *Subsystem) addOutbox(c *core.Subsystem, p *process.Subsystem) {
	s.Outbox = &outbox.Service{
		Cluster:      c.Cluster,
		Kinds:        c.Kinds.Kinds,
		Host:         p.Host,
		Lifecycle:    c.Lifecycle,
		Router:       s.Router,
		Log:          c.Log,
		DeadLettered: c.Metrics.Dropped.WithLabelValues(metrics.DroppedMessage).Inc,
		Catalogs:     c.Catalogs,
	}
	s.Surveyor = &outbox.Surveyor{Cluster: c.Cluster, Host: p.Host, Lifecycle: c.Lifecycle, Peers: c.Peers, Log: c.Log}
	s.Probation = outbox.NewProbation(s.Router, outbox.NewCrashMarker(c.DataDir, c.Cluster.ID(), c.Log), c.Log)

	messages, timers := outbox.NewScheduler(s.Outbox), outbox.NewDispatcher(s.Outbox.RetryTimers)

	p.Host.OutboxReady = messages.Notify
	p.Host.WaitsFor = messages.WaitsFor
	p.Host.RetryTimers = timers.Notify
	p.Host.SuspectActivation = s.Probation.Suspect
	p.Host.CrashMarker = s.Probation.Marker

	outbox.OpOutboxes.Handle(c.Mux, s.Surveyor.Serve)

	c.AddLoop(timers.Run)
	c.AddLoop(s.Probation.Run)
	c.AddLoop(messages.Run)
	c.AddPassiveLoop(s.Surveyor.Run)
}
