package operate

import (
	"context"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/operate/collector"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
)

// Profile returns what the leader needs to know to place shards on this node.
func (s *Subsystem) Profile() ownership.Profile {
	c, stored := s.below.Core, s.below.Storage

	var p ownership.Profile
	p.Parked = s.below.Process.Unpark.Count()
	p.LowMemory = len(c.Kinds.Kinds) > 0 && c.Memory.Headroom() != nil
	p.MemoryPercent = int(c.Memory.Level() / 10 * 10) // rounded, because each change is sent to the leader
	c.Readiness.Describe(&p)
	s.below.Release.Approval.Describe(&p)
	stored.Describe(&p)
	s.Plane.Sampler.Describe(&p)

	p.Zone = s.cfg.Zone
	p.Machine = s.cfg.Machine
	p.Heirs = s.Drainer.Heirs()
	p.ReplacesMirrors = true
	p.Restoring = stored.Restorer.Latest() != 0 || c.Lifecycle.Restoring.Load()

	if d := c.Lifecycle.Driver(); d != nil {
		p.MayAdopt = d.MayAdopt()
	} else if stored.Restorer.Latest() != 0 {
		p.Unverified = true
	}

	return p
}

// serveProtection reports how this node protects its state, for a forecast of losses.
func (s *Subsystem) serveProtection(context.Context, *struct{}) (*forecast.Protection, error) {
	p, w := s.cfg.Protection, s.below.Storage.Writer
	p.StoreBehind = w != nil && w.LacksWrites()
	p.NeedMirror = s.Plane.Mirrored()

	return &p, nil
}

// addGauges registers the metrics that are read at each scrape.
func (s *Subsystem) addGauges() {
	c, p := s.below.Core, s.below.Process

	c.Metrics.Registry.MustRegister(collector.WaitingGauge(s.below.Calls.Outbox), &collector.Collector{
		Name:      c.Name,
		Cluster:   c.Cluster,
		Host:      p.Host,
		Unpark:    p.Unpark,
		Memory:    c.Memory,
		Lifecycle: c.Lifecycle,
		Watches:   s.below.Calls.Watches,
		Plane:     s.Plane,
		Sampler:   s.API.Sampler,
		Log:       c.Log,
		Profile:   s.Profile,
		Withheld:  s.below.Release.Approval.Withheld,
		Stats:     p.Stats,
		Packed:    p.Packer.Packed.Load,
	})
}
