package storage

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
	"github.com/segue-cluster/segue/store"
)

// StoreFile is the embedded store in the data directory.
const StoreFile = "store.db"

// Introduce adds the durability policy, if the node has chosen one, to the entries that it sends to each new peer.
func (cfg *Config) Introduce(entries map[string][]byte) map[string][]byte {
	if cfg.Policy.Storage != ownership.StorageNone || cfg.Announces {
		entries[durable.ExtPolicy], _ = wire.Marshal(cfg.Policy) // cannot fail: the policy holds only names and numbers
	}

	return entries
}

// FirstGeneration returns the function that picks a new cluster's generation, above those of all earlier clusters
// on the same shared store. It returns nil without a shared store.
func (cfg *Config) FirstGeneration() func(context.Context) (uint64, error) {
	if cfg.Policy.Storage != ownership.StorageShared {
		return nil
	}

	return func(ctx context.Context) (uint64, error) { return durable.FirstGeneration(ctx, cfg.Store) }
}

// FormerBuilds returns the function that reads the builds of earlier clusters, or nil without a shared store.
func (cfg *Config) FormerBuilds() func(context.Context) ([]notes.Built, error) {
	if cfg.Policy.Storage != ownership.StorageShared {
		return nil
	}

	return func(ctx context.Context) ([]notes.Built, error) { return durable.FormerBuilds(ctx, cfg.Store) }
}

// openStore returns the configured store, or opens the embedded one. It returns nil if no kind is durable.
func (s *Subsystem) openStore(cfg *Config, c *core.Subsystem) (target store.Store, err error) {
	switch {
	case cfg.Policy.Storage == ownership.StorageNone:
	case cfg.Store != nil:
		target = cfg.Store
	default:
		path := filepath.Join(c.DataDir, StoreFile)

		// Without mirrors, only the original files can have the missing writes, so the node does not start.
		s.file, err = diskstore.Open(path, diskstore.Options{NoSync: cfg.Simulated})
		s.recovered = errors.Is(err, store.ErrDamaged) && hasMirrors(c.Kinds)
		if s.recovered {
			s.file, err = durable.Recover(context.Background(), path, c.Log, err) //nolint:forbidigo // New has no context
		}

		if err != nil {
			return nil, fmt.Errorf("store: %w", err)
		}

		target = s.file
	}

	return target, nil
}

func hasMirrors(kinds kind.Set) bool {
	for _, k := range kinds.Kinds {
		if k.Mirrors > 0 {
			return true
		}
	}

	return false
}

// checkOwner returns an error if the store belongs to another node.
func (s *Subsystem) checkOwner() error {
	if s.Writer == nil {
		return nil
	}

	return s.Writer.Open(context.Background()) //nolint:forbidigo // New has no context, and reads only the local disk
}

// Describe adds to the node's profile whether it can store more state.
func (s *Subsystem) Describe(p *ownership.Profile) {
	if s.Writer != nil {
		s.Writer.Describe(p)
	}

	s.Fitness.Describe(p)
}

// DurableKinds returns whether each kind is stored, or nil without a store.
func (s *Subsystem) DurableKinds() map[string]bool {
	if s.Policy.Storage == ownership.StorageNone {
		return nil
	}

	stored := map[string]bool{}
	for name, level := range s.Policy.Kinds {
		stored[name] = level != handoff.Volatile
	}

	return stored
}

// synced reports whether the store has every acknowledged write of a kind.
func (s *Subsystem) synced(kindName string) bool {
	return s.Policy.Of(kindName) == handoff.Sync && !s.Writer.LacksWrites()
}

// Close closes the embedded store, unless a write to it hangs.
func (s *Subsystem) Close() {
	if s.file != nil && (s.Writer == nil || s.Writer.Lag() == 0) {
		_ = s.file.Close() // an error loses nothing, because every commit was synced
	}
}
