package node

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// A Durability says whether state is written to a store, and whether callers wait for that.
type Durability string

// The levels. Timers, undelivered messages and request IDs are stored with the state.
const (
	// DurabilityOff keeps state in memory only. Unlike the default of a volatile node, it also allows nodes
	// with a store to hand their durable state to this node.
	DurabilityOff Durability = "off"
	// DurabilityAsync stores turns in the background. A crash loses at most the writes of the last
	// [Config].AsyncBound, and the loss is reported. While a shard lacks the mirror that its kind asks for, it acts as [DurabilitySync].
	DurabilityAsync Durability = "async"
	// DurabilitySync stores each turn before its reply, messages and watch events leave the node.
	DurabilitySync Durability = "sync"
)

// DefaultAsyncBound is the default of [Config].AsyncBound.
const DefaultAsyncBound = time.Second

// Durable sets the durability of a kind, overriding that of [Config].
func Durable(d Durability) KindOption {
	return func(k *Kind) {
		level, err := d.level()
		if err != nil {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: %w", k.def.Name, err))
		}

		if d != "" {
			k.def.Durability = &level
		}
	}
}

func (d Durability) level() (handoff.Durability, error) {
	switch d {
	case "", DurabilityOff:
		return handoff.Volatile, nil
	case DurabilityAsync:
		return handoff.Async, nil
	case DurabilitySync:
		return handoff.Sync, nil
	}

	return handoff.Volatile, fmt.Errorf("durability %.32q is not one of off, async, sync", string(d))
}

func durabilityFlags(c *Config, f *flag.FlagSet) {
	f.StringVar((*string)(&c.Durability), "durability", "",
		"`level` at which state is written to the store: off, async or sync; for kinds that set none (default: sync)")
	f.BoolVar(&c.RequireSharedStore, "require-shared-store", false,
		"stay unready unless the program has opened a shared store, such as PostgreSQL")
	f.DurationVar(&c.AsyncBound, "async-bound", DefaultAsyncBound, "`time` span of writes that a crash may lose with async durability")
	f.DurationVar(&c.PassivateAfter, "passivate-after", 0,
		"idle `time` after which a durable process leaves memory (default: only under memory pressure)")
}

// policy returns what the node stores, and where.
func (c Config) policy() *durable.Policy {
	p := &durable.Policy{Kinds: map[string]handoff.Durability{}, Bound: cmp.Or(c.AsyncBound, DefaultAsyncBound), Migrates: true}
	fallback, _ := c.Durability.level() // Validate reports an invalid level

	for i := range c.Kinds {
		k := &c.Kinds[i].def

		p.Kinds[k.Name] = *cmp.Or(k.Durability, &fallback)

		switch {
		case p.Kinds[k.Name] == handoff.Volatile:
		case c.Store != nil && c.Store.Shared():
			p.Storage = ownership.StorageShared
		default:
			p.Storage = ownership.StorageLocal
		}
	}

	return p
}

// missingStore returns why the node does not meet c.RequireSharedStore, or nil.
func (c Config) missingStore() error {
	switch storage := c.policy().Storage; {
	case !c.RequireSharedStore, len(c.Kinds) == 0, storage == ownership.StorageShared:
		return nil
	case storage == ownership.StorageNone && c.Durability == DurabilityOff:
		return nil
	}

	return errors.New("a shared store is required, but the program has opened no database; " +
		"set Config.Store from pgstore.Open, with node.Main in Service.Configure, or " + c.terms().WithoutSharedStore())
}

// checkpointDir returns the directory to which a stop of all nodes writes a checkpoint. It is "" if the settings ask for
// none, or if every kind is durable.
func (c Config) checkpointDir() string {
	if c.checkpoints() && c.policy().HasVolatile() {
		return c.DataDir
	}

	return ""
}

// validDurability checks the durability settings. The checks that depend on c.Kinds are skipped while it is empty,
// as it is during [LoadConfig].
func (c Config) validDurability() error {
	_, err := c.Durability.level()
	errs := []error{err}

	if c.AsyncBound < 0 {
		errs = append(errs, fmt.Errorf("async-bound %v is not positive", c.AsyncBound))
	}

	if c.PassivateAfter < 0 {
		errs = append(errs, fmt.Errorf("passivate-after %v is negative", c.PassivateAfter))
	}

	switch storage := c.policy().Storage; {
	case storage == ownership.StorageNone && c.PassivateAfter > 0 && len(c.Kinds) > 0:
		errs = append(errs, errors.New("passivate-after is set, but no kind is durable; set durability to sync or async"))
	case storage == ownership.StorageLocal && c.lacksDataDir() && c.Volatile: // any other node is refused by validDataDir
		errs = append(errs, errors.New("durability needs a data-dir to store state in, or a shared Config.Store"))
	case storage == ownership.StorageNone && c.Store != nil && c.Durability == "" && len(c.Kinds) > 0:
		errs = append(errs,
			errors.New("a store is configured, but no kind is durable; set durability to sync or async, or explicitly to off"))
	}

	return errors.Join(errs...)
}
