package node

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/diskstore"
)

// A Durability says whether state is written to a store, and whether callers wait for that.
type Durability string

// The levels. Timers, undelivered messages and request IDs are stored with the state.
const (
	// DurabilityOff keeps state in memory only, as the zero value does. Setting it explicitly also allows nodes
	// with a store to hand their durable state to this node.
	DurabilityOff Durability = "off"
	// DurabilityAsync stores turns in the background. A crash loses at most the writes of the last
	// [Config].AsyncBound, and the loss is reported.
	DurabilityAsync Durability = "async"
	// DurabilitySync stores each turn before its reply, messages and watch events leave the node.
	DurabilitySync Durability = "sync"
)

// DefaultAsyncBound is the default of [Config].AsyncBound.
const DefaultAsyncBound = time.Second

// storeFile is the embedded store in the data directory.
const storeFile = "store.db"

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
	f.StringVar((*string)(&c.Durability), "durability", "", "`level` of kinds that set none: off, async or sync (default: off)")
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

// checkpointDir returns the directory to which a stop of all nodes writes a checkpoint. It is "" if the settings ask
// for none, or if the store has every kind.
func (c Config) checkpointDir() string {
	if c.Checkpoint && c.policy().HasVolatile() {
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
	case storage == ownership.StorageLocal && c.DataDir == "":
		errs = append(errs, errors.New("durability needs a data-dir to store state in, or a shared Config.Store"))
	case storage == ownership.StorageNone && c.Store != nil && c.Durability == "" && len(c.Kinds) > 0:
		errs = append(errs,
			errors.New("a store is configured, but no kind is durable; set durability to sync or async, or explicitly to off"))
	}

	return errors.Join(errs...)
}

// storage holds a node's components for durability.
type storage struct {
	policy  *durable.Policy
	peers   durable.Peers
	fitness durable.Fitness
	writer  *durable.Writer // nil if no kind is durable
	reserve durable.Reserve
	file    *diskstore.Store

	// Methods of the writer, or nil without one.
	flush    func(context.Context) error
	describe func(*ownership.Profile)
	versions func(context.Context, segue.ShardID, func(segue.Address, schema.Version)) error

	passivates  bool // processes may leave memory
	passivation passivation
}

// introducePolicy adds the durability policy, if the node has chosen one, to the entries that it sends to each new
// peer.
func (n *Node) introducePolicy(entries map[string][]byte) map[string][]byte {
	if n.storage.policy.Storage != ownership.StorageNone || n.cfg.Durability != "" {
		entries[durable.ExtPolicy], _ = wire.Marshal(n.storage.policy) // cannot fail: the policy holds only names and numbers
	}

	return entries
}

// firstGeneration returns the function that picks a new cluster's generation, above those of all earlier clusters
// on the same shared store. It returns nil without a shared store.
func (n *Node) firstGeneration() func(context.Context) (uint64, error) {
	if n.storage.policy.Storage != ownership.StorageShared {
		return nil
	}

	return func(ctx context.Context) (uint64, error) { return durable.FirstGeneration(ctx, n.cfg.Store) }
}

// openStore returns the configured store, or opens the embedded one. It returns nil if no kind is durable.
func (n *Node) openStore() (target store.Store, err error) {
	switch {
	case n.storage.policy.Storage == ownership.StorageNone:
	case n.cfg.Store != nil:
		target = n.cfg.Store
	default:
		n.storage.file, err = diskstore.Open(filepath.Join(n.cfg.DataDir, storeFile), diskstore.Options{})
		if err != nil {
			return nil, fmt.Errorf("store: %w", err)
		}

		target = n.storage.file
	}

	return target, nil
}

// check returns an error if the store belongs to another node.
func (s *storage) check() error {
	if s.writer == nil {
		return nil
	}

	return s.writer.Open(context.Background()) //nolint:forbidigo // New has no context, and reads only the local disk
}

// durableKinds returns whether each kind is stored, or nil without a store.
func (s *storage) durableKinds() map[string]bool {
	if s.policy.Storage == ownership.StorageNone {
		return nil
	}

	stored := map[string]bool{}
	for kind, level := range s.policy.Kinds {
		stored[kind] = level != handoff.Volatile
	}

	return stored
}

// synced reports whether the store has every acknowledged write of a kind.
func (s *storage) synced(kind string) bool {
	return s.policy.Of(kind) == handoff.Sync && !s.writer.LacksWrites()
}

// admitProcess returns an error if memory or disk space allow no further process of a kind.
func (n *Node) admitProcess(kind string) error {
	return cmp.Or(n.memory.AdmitProcess(), n.storage.reserve.AdmitProcess(kind))
}

func (s *storage) run(ctx context.Context) error {
	if s.writer == nil {
		return nil
	}

	wait := s.passivation.start(ctx)
	defer wait()

	return s.writer.Run(ctx)
}

// close closes the embedded store, unless a write to it hangs.
func (s *storage) close() {
	if s.file != nil && (s.writer == nil || s.writer.Lag() == 0) {
		_ = s.file.Close() // an error loses nothing, because every commit was synced
	}
}

// offer returns an earlier incarnation of this node, and those of its shards that this node can resume from a
// checkpoint or from its store. The leader accepts one incarnation at a time, so if the checkpoint and the store
// are from different ones, offer returns the older.
func (n *Node) offer(ctx context.Context) (segue.Incarnation, []segue.ShardID) {
	inc, shards := n.restorer.Offer(ctx)
	if n.storage.writer == nil {
		return inc, shards
	}

	switch storedInc, stored := n.storage.writer.Offer(ctx); {
	case storedInc == inc:
		return inc, slices.Compact(slices.Sorted(slices.Values(slices.Concat(shards, stored))))
	case storedInc != 0 && (inc == 0 || storedInc < inc):
		return storedInc, stored
	}

	return inc, shards
}

// standings describes the copies that this node can resume. A checkpoint leaves out passive processes, so beside an
// embedded store it counts only for the shards that are complete there.
func (n *Node) standings() map[segue.ShardID]coverage.Standing {
	saved := n.restorer.Standings()

	w := n.storage.writer
	if w == nil || w.Policy.Storage != ownership.StorageLocal {
		return saved
	}

	stored := w.Standings()
	for id := range stored {
		if standing, checkpointed := saved[id]; checkpointed {
			stored[id] = standing
		}
	}

	return stored
}
