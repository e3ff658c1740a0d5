package node

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
)

// protection describes how the settings protect the state, for a forecast of losses.
func (c Config) protection() forecast.Protection {
	policy := c.policy()
	p := forecast.Protection{
		Kinds:       map[string]forecast.Kind{},
		DataDir:     c.DataDir != "",
		SharedStore: policy.Storage == ownership.StorageShared,
		AsyncBound:  policy.Bound,
		AutoRollout: c.AutoRollout,
		Unversioned: releasename.Version(c.Release) == unversioned,
		Backups:     c.backupPolicy().Keep > 0,
		Bakes:       c.Rollout.Bake != NoBake,
	}

	for i := range c.Kinds {
		k := &c.Kinds[i].def
		p.Kinds[k.Name] = forecast.Kind{
			Durability: policy.Of(k.Name), DurabilitySet: k.Durability != nil, Mirrored: k.Mirrors > 0, MirrorsSet: k.MirrorsSet,
		}
	}

	return p
}
