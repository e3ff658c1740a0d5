package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
)

// NoMirrors is the [Config].Mirrors of a node whose kinds have no mirror unless they ask for one.
const NoMirrors = -1

// protected returns c with the defaults that protect state, unless c is volatile. Those that need a data directory are
// applied by [Config.checkpoints] and [Config.backupPolicy].
func (c Config) protected() Config {
	if c.Volatile {
		return c
	}

	c.Durability = cmp.Or(c.Durability, DurabilitySync)
	c.Mirrors = cmp.Or(c.Mirrors, 1)
	c.AutoRollout = c.AutoRollout || !c.NoAutoRollout

	if c.Rollout.Gates == nil { // an explicit list is complete
		c.Rollout.Gates = []string{admin.GateAnswers, "errors", "latency"}
		c.Rollout.Resources = c.Rollout.Resources || !c.noResources
	}

	return c
}

// applyOptOuts gives the settings that a source has turned off the values that differ from an unset field. It also applies --production.
func (s *settings) applyOptOuts() (err error) {
	c := &s.cfg
	c.NoAutoRollout = s.assigned["auto-rollout"] && !c.AutoRollout
	c.noCheckpoint = s.assigned["checkpoint"] && !c.Checkpoint
	c.noResources = s.assigned["rollout-resources"] && !c.Rollout.Resources

	switch {
	case c.Mirrors == NoMirrors: // as a setting, it is a mistake
		err = errMirrors(c.Mirrors)
	case c.Mirrors == 0 && s.assigned["mirrors"]:
		c.Mirrors = NoMirrors
	}

	if c.production {
		c.Rollout.Traffic = c.Rollout.Traffic || !s.assigned["rollout-traffic"]
	} else {
		c.stateHome = s.stateHome()
	}

	return err
}

func errMirrors(n int) error { return fmt.Errorf("mirrors %d: must be 0 or 1", n) }

// checkpoints reports whether a stop of all nodes keeps the kinds that are not durable.
func (c Config) checkpoints() bool {
	return c.DataDir != "" && (c.Checkpoint || (!c.Volatile && !c.noCheckpoint))
}

func (c Config) inSharedStore(k *kind.Kind) bool {
	fallback, _ := c.Durability.level() // Validate reports an invalid level

	return c.Store != nil && c.Store.Shared() && *cmp.Or(k.Durability, &fallback) != handoff.Volatile
}

// mirroredKinds returns a copy of c.Kinds with c.Mirrors applied.
func (c Config) mirroredKinds() []Kind {
	kinds := slices.Clone(c.Kinds)

	for i := range kinds {
		if k := &kinds[i].def; !k.MirrorsSet && !c.inSharedStore(k) {
			k.Mirrors = max(c.Mirrors, 0)
		}
	}

	return kinds
}

// mirrorsEmptyShards reports whether shards get their mirrors before their first write. A mirror covers a whole shard,
// so with an unmirrored kind that would slow down writes that need none. It is called after [Config.mirroredKinds].
func (c Config) mirrorsEmptyShards() bool {
	return c.Mirrors > 0 && !slices.ContainsFunc(c.Kinds, func(k Kind) bool { return k.def.Mirrors == 0 })
}

// logVolatility states what a volatile node can lose.
func (n *Node) logVolatility() {
	if !n.cfg.Volatile || n.cfg.rehearsalOnly != "" || !n.cfg.policy().HasVolatile() {
		return
	}

	lost := "a crash or a stop of all nodes"
	if n.cfg.checkpoints() {
		lost = "a crash of all nodes"
	}

	n.log.Info("this node is volatile; its crash loses the state that is neither durable nor mirrored", "mirrored_state_lost_by", lost)
}

// protection describes how the settings protect the state, for a forecast of losses.
func (c Config) protection() forecast.Protection {
	policy := c.policy()
	p := forecast.Protection{
		Kinds:       map[string]forecast.Kind{},
		DataDir:     c.DataDir != "",
		SharedStore: policy.Storage == ownership.StorageShared,
		AsyncBound:  policy.Bound,
		AutoRollout: c.AutoRollout,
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
