package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/remedy"
)

// Defaults of [Config].
const (
	// DefaultLease exceeds the longest unplanned leader outage, 2.6 s with Raft's default
	// timing, by more than a second.
	DefaultLease = 5 * time.Second
	// MinFailoverAfter is the shortest lease that outlasts an early election.
	MinFailoverAfter = 2 * time.Second
	// DefaultFenceAfter is long, because fencing terminates a node that may only be unreachable, and that may hold
	// the only copy of its processes.
	DefaultFenceAfter = 30 * time.Second
	// DefaultBalanceAfter exceeds the uptime of most nodes in a crash loop, so that rebalancing gives them no
	// shards to lose.
	DefaultBalanceAfter = time.Minute
	DefaultShards       = ownership.DefaultShards
)

// Config configures the control plane. A zero optional field selects the default named in its
// comment.
type Config struct {
	// Name of this node. Required.
	Name segue.NodeName
	// Claim identifies the node's build. If the cluster knows that as another release, the node does not join. Optional.
	Claim builds.Claim
	// FormerBuilds reads the builds that earlier clusters have recorded in the node's shared store. It is nil without one.
	FormerBuilds func(context.Context) ([]notes.Built, error)
	// Keys are the cluster's keys, which also carry its name. Required.
	Keys *identity.Keys
	// Accept lists additional keys that peers may use during a cookie rotation. Optional.
	Accept []*identity.Keys
	// Cookies are the files from which the keys were derived. Without them, the cookie cannot
	// be rotated while the node runs.
	Cookies *identity.CookieFiles

	// Bind is the "host:port" of gossip, UDP and TCP. Required.
	Bind string
	// Data is the "host:port" of the TLS port for raft, calls and handoffs.
	// Required.
	Data string
	// Advertise is the "host" or "host:port" at which peers reach Bind. They reach Data at
	// the same host. Default: Bind.
	Advertise string
	// AdvertiseDataPort is the port at which peers reach Data. Default: the port of Data. If that is the port of
	// Bind plus 1 and Advertise has a port, the default is the port of Advertise plus 1.
	AdvertiseDataPort int
	// SharedDir is a directory that the nodes on this machine share even if their temporary
	// directories are private. They use it to detect each other's death. Optional.
	SharedDir string
	// Zone and Machine name this node's failure domains. Nodes without a Machine are compared by their boot IDs. Optional.
	Zone, Machine string
	// Addrs holds the admin, gateway and ops addresses, which are advertised for display.
	Addrs ownership.Addrs

	// Join lists the seeds: the Bind addresses of other nodes, as "host:port".
	Join []string
	// Expect is the number of nodes that form a new cluster, 0 to join only.
	Expect int
	// JoinListsAll states that Join resolves to all nodes that exist, running or not, and to no others. A cluster then
	// forms only if all of them respond.
	JoinListsAll bool
	// IgnoreSilentSeeds allows forming a cluster although an attempt to contact a seed got no response. If that
	// seed belongs to a running cluster, there will be two clusters.
	IgnoreSilentSeeds bool
	// IgnoreForeignSeeds allows forming a cluster although a seed responded with a different
	// cookie. The new cluster gets none of the state that the seed's cluster has in memory.
	IgnoreForeignSeeds bool
	// Voters sets the cluster's target number of voters when this node joins: 1, 3 or 5. Default: unchanged; a new
	// cluster begins with Expect.
	Voters int
	// GrowVoters makes this node, as the leader, give three voters to a cluster that one node formed, once it has three
	// members. It has no effect if a node has set Voters.
	GrowVoters bool
	// Shards of a new cluster. Default [DefaultShards].
	Shards uint32
	// DataDir holds the Raft log. Default: none, so every start is a new node.
	DataDir string
	// Keeper makes the node a potential voter that owns no shards.
	Keeper bool

	// Lease is how long a node may serve after its last contact with the leader. It must be
	// the same on every node. Default [DefaultLease].
	Lease time.Duration
	// FailoverAfter is the silence after which this node's mirrors take over. It may differ between nodes. From
	// [MinFailoverAfter] to FenceAfter. Default: Lease.
	FailoverAfter time.Duration
	// FenceAfter is how long the leader waits before it fences an unresponsive node whose
	// death is not confirmed. At least Lease. Default [DefaultFenceAfter].
	FenceAfter time.Duration
	// NoEarlyFence makes this node, as the leader, wait for FenceAfter even if the unresponsive node
	// has all its state in a shared store.
	NoEarlyFence bool
	// BalanceAfter is how long the leader must have seen a node before it rebalances shards to
	// or from it. Default [DefaultBalanceAfter].
	BalanceAfter time.Duration

	// Applied receives the changes of each entry, in order, on one goroutine. Required.
	Applied func(fsm.Update)
	// Leased is called when the node acquires a lease after having none. Required.
	Leased func()
	// Counts returns the number of processes in each owned shard, for the loss report if this
	// node dies. Required.
	Counts func() map[segue.ShardID]uint64
	// Mirrored returns the shards that this node owns and that should have a mirror.
	// Optional.
	Mirrored func() []segue.ShardID
	// Profile returns what the leader needs to know to place shards on this node. It is
	// called before each lease renewal, and periodically on the leader. It must not block. Optional.
	Profile func() ownership.Profile

	// Kept returns an earlier incarnation of this node and the shards that it saved on disk. The leader gives this
	// node those shards that have had no other owner since. Kept may block until ctx is done. Optional.
	Kept func(ctx context.Context) (segue.Incarnation, []segue.ShardID)
	// Standings describes the copies on this node's disk that the leader may choose: those of Kept, and those that
	// it has as a former mirror. It is called after Kept and must not block. Optional.
	Standings func() map[segue.ShardID]coverage.Standing
	// Checkpointed returns the latest incarnation whose checkpoint this node holds, 0 for
	// none. It is called before the node joins and must not block. Optional.
	Checkpointed func() segue.Incarnation
	// Storage says where this node stores its shards, and so what happens to them if it dies.
	Storage ownership.Storage
	// FirstGeneration returns the generation in which a new cluster on the shared store begins, at
	// least 1. Formation waits until it succeeds. It may block until ctx is done. Optional.
	FirstGeneration func(ctx context.Context) (uint64, error)

	// Protocols are served on the data port besides those of every node. Each needs a handler. Optional.
	Protocols []string

	// Introduce holds the entries that are sent to every peer in the connection handshake.
	// Optional.
	Introduce map[string][]byte
	// Introduced receives a peer's handshake entries, or nil when it has left. Optional.
	Introduced func(node segue.NodeID, said map[string][]byte)

	// Asked handles the requests of package node. It may block until ctx is done. Default:
	// requests are rejected.
	Asked func(ctx context.Context, from segue.NodeID, question []byte) (answer []byte, err error)

	// Judgement returns the gate results of the active rollout to the leader. It must not
	// block. Default: no data.
	Judgement func() rollout.Judgement

	// AwaitsSuccessor reports whether a leaving node should keep waiting although no node can take over. It must not
	// block. Default: it never should.
	AwaitsSuccessor func() bool

	// Automatic declares that this node serves only while its release is approved or on trial.
	Automatic bool

	// Heirs returns the nodes to which this one hands its state at a stop. It must not block. Default: any.
	Heirs func() ownership.Heirs

	// OnFatal is called when the node must exit immediately, because its disk failed or it was
	// fenced. It must not block. Required.
	OnFatal func(error)

	// Clock for leases. Default: [clock.Boot].
	Clock clock.Clock
	// Time is kept in step with the cluster's time. It must run on Clock. Default: one that reads the system clock.
	Time *clustertime.Clock
	// Network opens the sockets. Default: the operating system's. Setting it disables the confirmation of deaths
	// by file locks, because peers on a custom network may run anywhere.
	Network gossip.Network
	// Terms selects how advice to operators names the settings. Default: as command-line flags.
	Terms remedy.Terms
	// Logger. Default: discard.
	Logger *slog.Logger
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	errs := []error{c.validateAdvertise()}

	if err := c.Name.Validate(); err != nil {
		errs = append(errs, err)
	}

	for _, f := range [...]struct {
		missing bool
		name    string
	}{
		{c.Keys == nil, "keys"},
		{c.Bind == "", "bind"},
		{c.Data == "", "data"},
		{c.Applied == nil, "applied"},
		{c.Leased == nil, "leased"},
		{c.Counts == nil, "counts"},
		{c.OnFatal == nil, "on fatal"},
	} {
		if f.missing {
			errs = append(errs, fmt.Errorf("%s is required", f.name))
		}
	}

	for name, n := range map[string]int{"expect": c.Expect, "voters": c.Voters} {
		if n != 0 && !Electable(n) {
			errs = append(errs, fmt.Errorf("%s %d: want 1, 3 or 5 voters", name, n))
		}
	}

	if c.Expect == 0 && len(c.Join) == 0 {
		errs = append(errs, errors.New("specify a node to join or the number of nodes to expect"))
	}

	if c.Shards > ownership.MaxShards {
		errs = append(errs, fmt.Errorf("%d shards, at most %d are allowed", c.Shards, ownership.MaxShards))
	}

	lease, fence := c.lease(), c.fenceAfter()
	if lease < time.Second {
		errs = append(errs, fmt.Errorf("lease %v is below 1s", lease))
	}

	if fence < lease {
		errs = append(errs, fmt.Errorf("fence after %v is shorter than the lease of %v: increase it", fence, lease))
	}

	if c.FailoverAfter != 0 && (c.FailoverAfter < MinFailoverAfter || c.FailoverAfter > fence) {
		errs = append(errs, fmt.Errorf("failover after %v: want %v to %v", c.FailoverAfter, MinFailoverAfter, fence))
	}

	return errors.Join(errs...)
}

// Electable reports whether n is a valid number of voters. An even number tolerates no more
// failures than the odd number below it.
func Electable(n int) bool { return n == 1 || n == 3 || n == ownership.MaxVoters }

func (c Config) lease() time.Duration {
	if c.Lease == 0 {
		return DefaultLease
	}

	return c.Lease
}

func (c Config) fenceAfter() time.Duration {
	if c.FenceAfter == 0 {
		return DefaultFenceAfter
	}

	return c.FenceAfter
}

// WithDefaults returns c with defaults in place of its zero settings.
func (c Config) WithDefaults() Config {
	c.Lease, c.FenceAfter = c.lease(), c.fenceAfter()
	c.FailoverAfter = cmp.Or(c.FailoverAfter, c.Lease)

	if c.BalanceAfter == 0 {
		c.BalanceAfter = DefaultBalanceAfter
	}

	if c.Shards == 0 {
		c.Shards = DefaultShards
	}

	if c.Judgement == nil {
		c.Judgement = func() rollout.Judgement { return rollout.Judgement{} }
	}

	if c.AwaitsSuccessor == nil {
		c.AwaitsSuccessor = func() bool { return false }
	}

	if c.Clock == nil {
		c.Clock = clock.Boot()
	}

	if c.Time == nil {
		c.Time = clustertime.New(time.Now, c.Clock)
	}

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	return c
}

// Stretch scales a Raft timeout by the ratio of FailoverAfter to Lease, limited to between 1 and 1.5. With a larger
// factor, most elections would outlast the leases, and heartbeats would be too rare for voters with [MinFailoverAfter].
func (c Config) Stretch(d time.Duration) time.Duration {
	return time.Duration(float64(d) * min(max(float64(c.FailoverAfter)/float64(c.Lease), 1), 1.5))
}
