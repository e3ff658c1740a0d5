package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// applyProduction gives the defaults of --production to the settings that no source has set.
func (s *settings) applyProduction() {
	c := &s.cfg
	if !c.production {
		return
	}

	enable := func(name string, value *bool) { *value = *value || !s.assigned[name] }
	enable("auto-rollout", &c.AutoRollout)
	enable("rollout-traffic", &c.Rollout.Traffic)
	enable("checkpoint", &c.Checkpoint)
	c.impliedCheckpoint = !s.assigned["checkpoint"]

	if !s.assigned["mirrors"] {
		c.Mirrors = 1
	}

	if c.Rollout.Gates == nil { // an explicit list is complete
		c.Rollout.Gates = []string{admin.GateAnswers, "errors", "latency"}
		enable("rollout-resources", &c.Rollout.Resources)
	}
}

// validProduction returns an error for settings that --production refuses. [LoadConfig] cannot check them, because the
// program may still add a token, a data directory or a store.
func (c Config) validProduction() error {
	if !c.production || c.rehearsalOnly != "" {
		return nil
	}

	var errs []error

	if c.Gateway != "" && c.GatewayToken == "" && !httpapi.Private(c.Gateway) {
		errs = append(errs, fmt.Errorf(
			"production: gateway %s lets other machines call any handler: set gateway-token-file, or use 127.0.0.1", c.Gateway))
	}

	needsDisk := len(c.Kinds) == 0 || slices.ContainsFunc(c.Kinds, func(k Kind) bool { return !c.inSharedStore(&k.def) })
	if c.impliedCheckpoint && c.Checkpoint && c.DataDir == "" && needsDisk {
		errs = append(errs, errors.New("production: without a data directory, a stop of all nodes loses the state: "+
			"set data-dir to a persistent directory, or accept the risk with checkpoint=false"))
	}

	return errors.Join(errs...)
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
			k.Mirrors = c.Mirrors
		}
	}

	return kinds
}

// mirrorsEmptyShards reports whether shards get their mirrors before their first write. A mirror covers a whole shard,
// so with an unmirrored kind that would slow down writes that need none. It is called after [Config.mirroredKinds].
func (c Config) mirrorsEmptyShards() bool {
	return c.Mirrors > 0 && !slices.ContainsFunc(c.Kinds, func(k Kind) bool { return k.def.Mirrors == 0 })
}
