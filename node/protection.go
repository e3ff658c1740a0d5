package node

import (
	"context"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/releasename"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
)

// serveProtection reports how this node protects its state, for a forecast of losses.
func (n *Node) serveProtection(context.Context, *struct{}) (*forecast.Protection, error) {
	policy := n.cfg.policy()
	p := &forecast.Protection{
		Kinds:       map[string]forecast.Kind{},
		DataDir:     n.cfg.DataDir != "",
		SharedStore: policy.Storage == ownership.StorageShared,
		StoreBehind: n.storage.writer != nil && n.storage.writer.LacksWrites(),
		AsyncBound:  policy.Bound,
		AutoRollout: n.cfg.AutoRollout,
		Unversioned: releasename.Version(n.cfg.Release) == unversioned,
		Bakes:       n.cfg.Rollout.Bake != NoBake,
		NeedMirror:  n.plane.Mirrored(),
	}

	for i := range n.cfg.Kinds {
		k := &n.cfg.Kinds[i].def
		p.Kinds[k.Name] = forecast.Kind{
			Durability: policy.Of(k.Name), DurabilitySet: k.Durability != nil, Mirrored: k.Mirrors > 0, MirrorsSet: k.MirrorsSet,
		}
	}

	return p, nil
}
