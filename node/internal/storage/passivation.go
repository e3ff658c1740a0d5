package storage

import (
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// ListPassiveKinds adds to the policy of a shared store the kinds whose passive processes can move without being
// loaded. It must precede [Config.Introduce].
func (cfg *Config) ListPassiveKinds(kinds kind.Set, release string) {
	if !cfg.Passivates || cfg.Policy.Storage != ownership.StorageShared {
		return
	}

	cfg.Policy.Passive = map[string]durable.Schema{}

	for name, k := range kinds.Kinds {
		if cfg.Policy.Of(name) != handoff.Volatile && k.MovesPassive() {
			cfg.Policy.Passive[name] = durable.SchemaOf(k, release)
		}
	}
}

// addPassivation builds the components that take idle durable processes out of memory and read them back. Their
// metrics exist on every node with a store.
func addPassivation(cfg *Config, w *durable.Writer, c *core.Subsystem, p *process.Subsystem) {
	left, fetched := c.Metrics.ObservePassivation(func() int {
		if d := c.Lifecycle.Driver(); d != nil {
			return d.Passive()
		}

		return 0
	})

	if !cfg.Passivates {
		return
	}

	passivator := &durable.Passivator{Host: p.Host, Started: c.Lifecycle.Started, After: cfg.PassivateAfter, Left: left, Memory: c.Memory}
	fetcher := durable.NewFetcher(w, fetched)
	w.FetchPassive, w.Loads = fetcher.Fetch, &memlimit.LoadPacer{Memory: c.Memory, Leased: w.Cluster.Leased}

	c.AddPassiveLoop(passivator.Run)
	c.AddPassiveLoop(fetcher.Run)
}
