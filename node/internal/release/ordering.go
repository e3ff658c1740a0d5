package release

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/devmode"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/release/order"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// addOrder builds the components that keep the code of one release from calling what the other lacks.
func (s *Subsystem) addOrder(cfg *Config, c *core.Subsystem) {
	s.Order = &order.Planner{
		Cluster: c.Cluster, Peers: c.Peers, Contracts: c.Contracts, Kinds: c.Kinds.Kinds, Now: c.Lifecycle.Time,
		Fits:    s.Preflight.Fits,
		Clients: func() (passes, takes bool) { return s.Hijacked.Load() != nil, cfg.TakesTraffic && s.Passed.Opened() },
		Returns: func(from, to string) (returns bool) {
			c.Cluster.Table(func(t *ownership.Table) { returns = preflight.Returns(t, from, to) })

			return returns
		},
		Exempt: func(release string) bool { return s.Approval.Allowed(release) || devmode.Current() != nil },
	}
	s.Preflight.Order = s.Order

	order.OpUse.Handle(c.Mux, s.Order.ServeUse)

	if cfg.Policy != nil {
		c.Ahead.Expects = func() bool {
			var p ownership.Profile

			c.Readiness.Describe(&p)

			return c.Readiness.Err() != nil && p.Rejected == "" && p.Incompatible == "" && !c.Lifecycle.Draining.Load()
		}
	}
}
